import { createInterface } from "node:readline";
import { type ChildProcessWithoutNullStreams } from "node:child_process";

/**
 * Max age of an ack that may trigger a kill. After an older ack the kill would be too late to test
 * anything.
 */
const FRESH_MS = 25;

/** A producer's totals when it finished. */
export interface ProducerTotals {
  readonly sent: number;
  readonly failed: number;
  /**
   * The producer exited without printing its totals. librdkafka does so when the log has lost
   * acknowledged records.
   */
  readonly isCrashed: boolean;
}

/** A range of consecutive values that were acknowledged together. */
export interface AckedRun {
  readonly first: number;
  readonly last: number;
  /** Offset of the first value. */
  readonly offset: number;
  /** Time of the acknowledgement, on the `nowMs` clock. */
  readonly endedMs: number;
}

/** Maps each acknowledged value to its offset. */
export function offsetsOf(runs: readonly AckedRun[]): Map<number, number> {
  const offsets = new Map<number, number>();
  for (const { first, last, offset } of runs) {
    for (let value = first; value <= last; value += 1) offsets.set(value, offset + value - first);
  }
  return offsets;
}

/** Returns the time on the monotonic clock that all processes on this machine share. */
export function nowMs(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}

/** Parses the output of producer.py and records the offset of each acknowledged value. */
export class AckLog {
  /** The acknowledged offset of each value. */
  readonly offsets = new Map<number, number>();
  readonly runs: AckedRun[] = [];
  /** The lines that report a failed delivery or a fatal error. */
  readonly errors: string[] = [];
  readonly finished: Promise<ProducerTotals>;
  #lastAckNs: bigint | null = null;
  #longestGapNs = 0n;
  #wanted: { readonly count: number; readonly act: (ageMs: () => number) => void } | null = null;

  constructor(producer: ChildProcessWithoutNullStreams) {
    this.finished = new Promise((resolve) => {
      createInterface({ input: producer.stdout }).on("line", (line) => {
        const done = /^done (\d+) (\d+)$/.exec(line);
        if (/^(failed|fatal) /.test(line)) this.errors.push(line);
        else if (done === null) this.#acked(line);
        else resolve({ sent: Number(done[1]), failed: Number(done[2]), isCrashed: false });
      });
      let stderr = "";
      producer.stderr.on("data", (text: string) => (stderr += text));
      producer.on("close", (exitCode, signal) => {
        if (exitCode !== 0 && signal !== "SIGKILL") {
          console.error(`A producer exited with ${exitCode ?? signal}:\n${stderr}`);
        }
        resolve({ sent: this.count, failed: 0, isCrashed: true });
      });
    });
  }

  get count(): number {
    return this.offsets.size;
  }

  /** Returns the longest interval between two acks since the previous call. */
  takeLongestGapMs(): number {
    const ns = this.#longestGapNs;
    this.#longestGapNs = 0n;
    return Number(ns) / 1e6;
  }

  /**
   * Calls `act` synchronously on the first recent ack after `count` records are acknowledged, so
   * that a fault lands right after an ack. Resolves with true when `act` completes, or with false
   * if the producer finishes first.
   */
  onFreshAck(count: number, act: (ageMs: () => number) => Promise<void>): Promise<boolean> {
    return new Promise((resolve) => {
      this.#wanted = { count, act: (ageMs) => resolve(act(ageMs).then(() => true)) };
      void this.finished.then(() => resolve(false));
    });
  }

  #acked(line: string): void {
    const match = /^(\d+) (-?\d+) (\d+)\.\.(\d+)$/.exec(line);
    if (match === null) return;
    const [, ns, offset, first, last] = match;
    const ackNs = BigInt(ns!);
    const run = {
      first: Number(first),
      last: Number(last),
      offset: Number(offset),
      endedMs: Number(ackNs) / 1e6,
    };
    this.runs.push(run);
    for (const [value, at] of offsetsOf([run])) this.offsets.set(value, at);
    const gapNs = ackNs - (this.#lastAckNs ?? ackNs);
    if (gapNs > this.#longestGapNs) this.#longestGapNs = gapNs;
    this.#lastAckNs = ackNs;
    const ageMs = (): number => Number(process.hrtime.bigint() - ackNs) / 1e6;
    if (this.#wanted === null || this.count < this.#wanted.count || ageMs() > FRESH_MS) return;
    const { act } = this.#wanted;
    this.#wanted = null;
    act(ageMs);
  }
}
