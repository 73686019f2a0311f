// Preloaded into each node by counts.ts. A connection to one of its sockets starts a counter. When the
// peer closes its side, the probe stops the counter and responds with the count.
const { createServer } = require("node:net");
const { GCProfiler, getHeapStatistics, promiseHooks } = require("node:v8");

const COUNTERS = {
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
  promises() {
    let count = 0;
    const stop = promiseHooks.onInit(() => (count += 1));
    return () => {
      stop();
      return count;
    };
  },
};

for (const [name, start] of Object.entries(COUNTERS)) {
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    const stop = start();
    socket.write("started");
    socket.resume().on("end", () => socket.end(String(stop())));
  });
  server.listen(`${process.env.PROBE_FOLDER}/${name}-${process.pid}`).unref();
}
