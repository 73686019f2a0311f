// Preloaded into each node (see probes.ts). A connection to one of its sockets starts a probe. When the
// peer closes its side, the probe stops and responds with its result as JSON.
const { createServer } = require("node:net");
const { GCProfiler, getHeapStatistics, promiseHooks } = require("node:v8");
const { recordPauses } = require("./pauses.cjs");

const PROBES = {
  /** Bytes allocated on V8's heap: its growth plus what the garbage collector has freed. */
  heapBytes() {
    const profiler = new GCProfiler();
    profiler.start();
    const usedAtStart = getHeapStatistics().used_heap_size;
    return () => {
      let bytes = getHeapStatistics().used_heap_size - usedAtStart;
      for (const { beforeGC, afterGC } of profiler.stop().statistics) {
        bytes += beforeGC.heapStatistics.usedHeapSize - afterGC.heapStatistics.usedHeapSize;
      }
      return bytes;
    };
  },
  /** Needs --expose-gc. V8 frees buffers in the background, and only the next collection waits for that. */
  liveMemory: () => () => {
    globalThis.gc();
    globalThis.gc();
    return process.memoryUsage();
  },
  pauses: recordPauses,
  promises() {
    let count = 0;
    const stop = promiseHooks.onInit(() => (count += 1));
    return () => {
      stop();
      return count;
    };
  },
};

for (const [name, start] of Object.entries(PROBES)) {
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    const stop = start();
    socket.write("started");
    socket.resume().on("end", () => socket.end(JSON.stringify(stop())));
  });
  server.listen(`${process.env.PROBE_FOLDER}/${name}-${process.pid}`).unref();
}
