// Records what can delay a record in this process. Each pause is `[cause, startMs, endMs]`, in ms since the epoch.
const fs = require("node:fs");
const { constants, PerformanceObserver } = require("node:perf_hooks");

const TICK_MS = 2;
/** Shorter pauses are part of normal operation. */
const MIN_PAUSE_MS = 10;

const nowMs = () => performance.timeOrigin + performance.now();

/** Starts recording. Returns a function that returns the pauses so far. */
function recordPauses() {
  const pauses = [];
  const add = (cause, startMs, endMs = nowMs()) => pauses.push([cause, startMs, endMs]);
  const addIfLong = (cause, startMs) => nowMs() - startMs >= MIN_PAUSE_MS && add(cause, startMs);
  watchCollections(add);
  watchEventLoop(add);
  watchDisk(add, addIfLong);
  return () => pauses;
}

function watchCollections(add) {
  new PerformanceObserver((list) => {
    for (const { detail, startTime, duration } of list.getEntries()) {
      const isMinor = detail.kind === constants.NODE_PERFORMANCE_GC_MINOR;
      const startMs = performance.timeOrigin + startTime;
      add(isMinor ? "minor collection" : "full collection", startMs, startMs + duration);
    }
  }).observe({ entryTypes: ["gc"] });
}

/** Tells by the scheduler's statistics what the main thread did for most of a long delay. */
function watchEventLoop(add) {
  const file = fs.openSync("/proc/thread-self/schedstat");
  const buffer = Buffer.alloc(64);
  const sample = () => {
    const text = buffer.toString("latin1", 0, fs.readSync(file, buffer, { position: 0 }));
    const [runningMs, queuedMs] = text.split(" ").map((ns) => ns / 1e6);
    return { atMs: nowMs(), runningMs, queuedMs };
  };
  let last = sample();
  setInterval(() => {
    const [before, after] = [last, (last = sample())];
    const delayMs = after.atMs - before.atMs;
    if (delayMs < MIN_PAUSE_MS + TICK_MS) return;
    const running = after.runningMs - before.runningMs;
    const queued = after.queuedMs - before.queuedMs;
    const times = { running, "waiting for a core": queued, blocked: delayMs - running - queued };
    const [state] = Object.entries(times).reduce((a, b) => (a[1] >= b[1] ? a : b));
    add(`event loop delay: ${state}`, before.atMs, after.atMs);
  }, TICK_MS).unref();
}

function watchDisk(add, addIfLong) {
  const { writevSync } = fs;
  fs.writevSync = (...args) => {
    const startMs = nowMs();
    try {
      return writevSync(...args);
    } finally {
      addIfLong("slow write", startMs);
    }
  };
  timeCalls("fdatasync", (_, startMs) => addIfLong("slow fsync", startMs));
  timeCalls("fsync", (_, startMs) => addIfLong("slow fsync", startMs));
  // A checkpoint begins with the next journal file, and ends with the removal of the previous one.
  let checkpointStartMs = nowMs();
  timeCalls("open", (path, startMs) => {
    if (path.endsWith(".log")) add("segment roll", startMs);
    if (path.endsWith(".journal")) checkpointStartMs = startMs;
  });
  timeCalls(
    "unlink",
    (path) => path.endsWith(".journal") && add("journal checkpoint", checkpointStartMs),
  );
}

function timeCalls(name, onEnd) {
  const original = fs[name];
  fs[name] = (...args) => {
    const [startMs, callback] = [nowMs(), args.pop()];
    original(...args, (...results) => {
      onEnd(args[0], startMs);
      callback(...results);
    });
  };
}

module.exports = { recordPauses };
