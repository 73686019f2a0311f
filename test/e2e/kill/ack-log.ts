import { createInterface } from "node:readline";
import { type ChildProcessWithoutNullStreams } from "node:child_process";

/** An ack that we got to see later than this is passed over: the kill would come too late after it. */
const FRESH_MS = 25;

/** What a producer has sent in all. */
export interface ProducerEnd {
  readonly sent: number;
  readonly failed: number;
  /** It broke down, and did not say: librdkafka does when a log has forgotten what it acknowledged. */
  readonly isCrashed: boolean;
}

/** Values that were acknowledged together, one behind the other. */
export interface AckedRun {
  readonly first: number;
  readonly last: number;
  /** Of the first. */
  readonly offset: number;
  /** On the clock of `nowMs`. */
  readonly endedMs: number;
}

/** By value. */
export function offsetsOf(runs: readonly AckedRun[]): Map<number, number> {
  const offsets = new Map<number, number>();
  for (const { first, last, offset } of runs) {
    for (let value = first; value <= last; value += 1) offsets.set(value, offset + value - first);
  }
  return offsets;
}

/** On a clock that all processes of this machine share. */
export function nowMs(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}

/** What producer.py printed: the offset of each value that was acknowledged. */
export class AckLog {
  /** By value. */
  readonly offsets = new Map<number, number>();
  readonly runs: AckedRun[] = [];
  readonly finished: Promise<ProducerEnd>;
  #lastAckNs: bigint | null = null;
  #longestGapNs = 0n;
  #wanted: { readonly count: number; readonly act: (ageMs: () => number) => void } | null = null;

  constructor(producer: ChildProcessWithoutNullStreams) {
    this.finished = new Promise((resolve) => {
      createInterface({ input: producer.stdout }).on("line", (line) => {
        const done = /^done (\d+) (\d+)$/.exec(line);
        if (done === null) this.#acked(line);
        else resolve({ sent: Number(done[1]), failed: Number(done[2]), isCrashed: false });
      });
      let complaints = "";
      producer.stderr.on("data", (text: string) => (complaints += text));
      producer.on("close", (exitCode, signal) => {
        if (exitCode !== 0 && signal !== "SIGKILL") {
          console.error(`a producer has ended with ${exitCode ?? signal}:\n${complaints}`);
        }
        resolve({ sent: this.count, failed: 0, isCrashed: true });
      });
    });
  }

  get count(): number {
    return this.offsets.size;
  }

  /** The longest time without an ack since this was asked last. */
  takeLongestGapMs(): number {
    const ns = this.#longestGapNs;
    this.#longestGapNs = 0n;
    return Number(ns) / 1e6;
  }

  /**
   * Acts when that many records were acknowledged, synchronously with an ack that came just now: one
   * that we got to see late is passed over, so that what happens next is close to an ack. Resolves when that is
   * done; with false where the producer has ended before, and nothing was done.
   */
  whenFresh(count: number, act: (ageMs: () => number) => Promise<void>): Promise<boolean> {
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
      ...{ first: Number(first), last: Number(last), offset: Number(offset) },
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
