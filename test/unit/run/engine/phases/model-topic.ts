// The input topic of the model application, as the brokers see it.
import { FEED_CLIENT_ID } from "../../../../../src/timeline/run-events.ts";
import { Script } from "../../../audit/checks/support/script.ts";
import type { ScriptedRun } from "../../../audit/checks/support/scripted-run.ts";

export const GROUP = "billing";

/** Records the writes, fetches and commits of the topic in a ledger, and the lag of its group on the timeline. */
export class ModelTopic {
  readonly ledger: Script;
  readonly #run: ScriptedRun;
  /** The end offset of each partition, the next offset to fetch, and the committed offset. */
  readonly #partitions: { end: number; position: number; committed: number }[];

  constructor(run: ScriptedRun, partitionCount: number) {
    this.ledger = new Script({}, [1, 2, 3], partitionCount);
    this.#run = run;
    this.#partitions = Array.from({ length: partitionCount }, () => ({
      end: 0,
      position: 0,
      committed: 0,
    }));
  }

  /** Returns the offset of the new record. */
  append(id: string, partition: number): number {
    this.#now.send([id], { partition, clientId: FEED_CLIENT_ID });
    return this.#partitions[partition]!.end++;
  }

  fetchAll(): void {
    for (const [partition, each] of this.#partitions.entries()) {
      if (each.position < each.end) this.#now.fetch(each.position, each.end - 1, { partition });
      each.position = each.end;
    }
  }

  /** Commits what has been fetched, up to `limit`. */
  commit(partition: number, limit: number): void {
    const offset = Math.min(limit, this.#partitions[partition]!.position);
    if (offset > this.#partitions[partition]!.committed) this.#now.commit(offset, { partition });
    this.moveGroup(partition, offset);
  }

  /** The ledger lacks the commits of the run itself. */
  moveGroup(partition: number, offset: number): void {
    const each = this.#partitions[partition]!;
    each.committed = Math.max(each.committed, offset);
  }

  isCommitted(partition: number, offset: number): boolean {
    return offset < this.#partitions[partition]!.committed;
  }

  measureLag(): void {
    const offsets = this.#partitions.map(({ committed: offset }, partition) => ({
      topic: "orders",
      partition,
      offset,
    }));
    const committed = offsets.reduce((sum, { offset }) => sum + offset, 0);
    const pending = this.#partitions.reduce((sum, { end }) => sum + end, 0) - committed;
    const startMs = this.#run.nowMs;
    this.#run.append({ kind: "group-lag", group: GROUP, startMs, committed, pending, offsets });
  }

  get #now(): Script {
    this.ledger.nowMs = Math.max(this.ledger.nowMs, this.#run.nowMs);
    return this.ledger;
  }
}
