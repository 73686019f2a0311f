import { spawn } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { Observed, StoredRecord } from "./truth.ts";

const TIMEOUT_SECONDS = 30;
const POLL_MS = 10;
/** The shell writes the exit code last, so a caller that blocks the event loop can see that the program has ended. */
const SCRIPT = `timeout ${TIMEOUT_SECONDS} "$@" >out 2>err; echo $? >code.tmp; mv code.tmp code`;
/** The brokers neither record this client's requests nor aim faults at them. */
const CLIENT_ID = "holdfast-supervisor";
const PRINT_OFFSETS = fileURLToPath(new URL("print-offsets.ts", import.meta.url));

/** Starts reading the committed records of a topic with kcat. The result blocks until they are read. */
export function startReading(bootstrapServers: string, topic: string): () => StoredRecord[] {
  const configs = [
    "isolation.level=read_committed",
    `client.id=${CLIENT_ID}`,
    "fetch.wait.max.ms=10",
  ];
  const args = ["-b", bootstrapServers, "-C", "-e", "-q", "-t", topic, "-f", "%p %o %T %K %S %k%s"];
  const finish = start(["kcat", ...args, ...configs.flatMap((each) => ["-X", each])]);
  return () => recordsIn(finish());
}

/** How far the consumer groups and the share groups of a topic have got. */
export type GroupOffsets = Pick<Observed, "commits" | "shareGroups">;

/** Like `startReading`, for the offsets that groups have in a topic. */
export function startReadingOffsets(bootstrapServers: string, topic: string): () => GroupOffsets {
  const finish = start([process.execPath, PRINT_OFFSETS, bootstrapServers, topic, CLIENT_ID]);
  return () => JSON.parse(finish()) as GroupOffsets;
}

/**
 * Starts a program. The result blocks until it has ended, and returns its output: a run closes its cluster without
 * awaiting its reporters. By then, the program has normally finished.
 */
function start(command: readonly string[]): () => string {
  const folder = mkdtempSync(join(tmpdir(), "holdfast-truth-"));
  spawn("sh", ["-c", SCRIPT, "sh", ...command], { cwd: folder, stdio: "ignore" });
  return () => {
    const read = (name: string): string => readFileSync(join(folder, name), "latin1");
    const deadlineMs = Date.now() + 2 * TIMEOUT_SECONDS * 1000;
    try {
      while (!existsSync(join(folder, "code")) && Date.now() < deadlineMs)
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, POLL_MS);
      const code = read("code").trim();
      if (code !== "0") throw new Error(`${command.join(" ")} exited with ${code}: ${read("err")}`);
      return read("out");
    } finally {
      rmSync(folder, { recursive: true, force: true });
    }
  };
}

/** A key or a value may have any bytes, so their sizes come first. That of null is -1. */
function recordsIn(output: string): StoredRecord[] {
  const records: StoredRecord[] = [];
  const header = /(\d+) (\d+) (-?\d+) (-?\d+) (-?\d+) /y;
  const take = (size: number) =>
    size < 0 ? null : output.slice(header.lastIndex, (header.lastIndex += size));
  for (let match = header.exec(output); match !== null; match = header.exec(output)) {
    const partition = Number(match[1]);
    const offset = Number(match[2]);
    const timeMs = Number(match[3]);
    const key = take(Number(match[4]));
    const value = take(Number(match[5]));
    records.push({ partition, offset, timeMs, key, value });
  }
  return records;
}
