import type { Operation } from "../../../lab/checker/operation.ts";

/** A record whose producer was told that it is there. */
export interface AckedRecord {
  /** The partition, as `topic-0`. */
  readonly key: string;
  readonly value: string;
  readonly offset: number;
  readonly acks: -1 | 1;
  readonly producer: string;
  readonly ackedMs: number;
}

/** What the clients of a run did and saw, as the history checker wants it. */
export class DataHistory {
  readonly operations: Operation[] = [];
  readonly acked: AckedRecord[] = [];
  /** By outcome and kind, as `send ok`. */
  readonly counts = new Map<string, number>();
  ackedOperationCount = 0;

  add(operation: Operation): void {
    this.operations.push(operation);
    const kind = `${operation.kind} ${operation.outcome}`;
    this.counts.set(kind, (this.counts.get(kind) ?? 0) + 1);
  }

  onAcked(records: readonly AckedRecord[]): void {
    this.ackedOperationCount += 1;
    this.acked.push(...records);
  }

  /** Acked, and polled by nobody: with a reader of all that is there at the end, those that are lost. */
  lost(): readonly AckedRecord[] {
    const polled = new Map<string, Set<unknown>>();
    for (const operation of this.operations) {
      if (operation.kind !== "poll") continue;
      for (const { key, records } of operation.steps) {
        const values = polled.get(key) ?? new Set();
        polled.set(key, values);
        for (const { value } of records) values.add(value);
      }
    }
    return this.acked.filter(({ key, value }) => polled.get(key)?.has(value) !== true);
  }
}
