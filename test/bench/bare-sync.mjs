// Usage: node test/bench/bare-sync.mjs FILE RATE SECONDS
//
// The baseline for the "synced" benchmark in run.sh: appends and fsyncs record-sized writes at a
// fixed rate, without network or broker. Latency is measured from each write's scheduled time, so a
// slow fsync also counts against the writes queued behind it, as it would for a producer.
import { Buffer } from "node:buffer";
import { closeSync, fdatasyncSync, openSync, rmSync, writeSync } from "node:fs";
import { performance } from "node:perf_hooks";

/** The size of a batch with one 100-byte record. */
const BATCH = Buffer.alloc(170, "x");

const [path, rate, seconds] = [process.argv[2], Number(process.argv[3]), Number(process.argv[4])];
const never = new Int32Array(new SharedArrayBuffer(4));
const file = openSync(path, "w");
const startMs = performance.now();
const dueMs = (index) => startMs + (1000 * index) / rate;
const latencies = [];
while (latencies.length < rate * seconds) {
  Atomics.wait(never, 0, 0, Math.max(0, dueMs(latencies.length) - performance.now()));
  // Group commit: one fsync covers all writes that are due.
  const dueCount = Math.floor(((performance.now() - startMs) * rate) / 1000) + 1;
  for (let index = latencies.length; index < dueCount; index += 1) writeSync(file, BATCH);
  fdatasyncSync(file);
  while (latencies.length < dueCount) latencies.push(performance.now() - dueMs(latencies.length));
}
closeSync(file);
rmSync(path);

latencies.sort((a, b) => a - b);
const at = (share) => Number(latencies[Math.floor((latencies.length - 1) * share)].toFixed(3));
console.log(JSON.stringify({ p50_ms: at(0.5), p99_ms: at(0.99) }));
