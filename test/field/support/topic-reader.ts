import { spawn } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { StoredRecord } from "./truth.ts";

const TIMEOUT_SECONDS = 30;
const POLL_MS = 10;
/** The shell writes the exit code last, so a caller that blocks the event loop can see that kcat has ended. */
const SCRIPT = `timeout ${TIMEOUT_SECONDS} kcat "$@" >out 2>err; echo $? >code.tmp; mv code.tmp code`;

/**
 * Starts reading the committed records of a topic with kcat. The result blocks until they are read: a run
 * closes its cluster without awaiting its reporters. By then, kcat has normally finished.
 */
export function startReading(bootstrapServers: string, topic: string): () => StoredRecord[] {
  const folder = mkdtempSync(join(tmpdir(), "holdfast-truth-"));
  const configs = [
    "isolation.level=read_committed",
    // The brokers neither record this client's requests nor aim faults at them.
    "client.id=holdfast-supervisor",
    "fetch.wait.max.ms=10",
  ];
  const args = ["-b", bootstrapServers, "-C", "-e", "-q", "-t", topic, "-f", "%p %T %K %S %k%s"];
  spawn("sh", ["-c", SCRIPT, "sh", ...args, ...configs.flatMap((each) => ["-X", each])], {
    cwd: folder,
    stdio: "ignore",
  });
  return () => {
    const read = (name: string): string => readFileSync(join(folder, name), "latin1");
    const deadlineMs = Date.now() + 2 * TIMEOUT_SECONDS * 1000;
    try {
      while (!existsSync(join(folder, "code")) && Date.now() < deadlineMs)
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, POLL_MS);
      const code = read("code").trim();
      if (code !== "0") throw new Error(`kcat exited with ${code} on ${topic}: ${read("err")}`);
      return recordsIn(read("out"));
    } finally {
      rmSync(folder, { recursive: true, force: true });
    }
  };
}

/** A key or a value may have any bytes, so their sizes come first. That of null is -1. */
function recordsIn(output: string): StoredRecord[] {
  const records: StoredRecord[] = [];
  const header = /(\d+) (-?\d+) (-?\d+) (-?\d+) /y;
  const take = (size: number) =>
    size < 0 ? null : output.slice(header.lastIndex, (header.lastIndex += size));
  for (let match = header.exec(output); match !== null; match = header.exec(output)) {
    const [partition, timeMs] = [Number(match[1]), Number(match[2])];
    records.push({ partition, timeMs, key: take(Number(match[3])), value: take(Number(match[4])) });
  }
  return records;
}
