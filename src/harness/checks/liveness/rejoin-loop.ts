import type { RequestEvent } from "../../timeline/run-events.ts";
import type { Work } from "./work.ts";

/**
 * Counts the consumers that join a group, fetch the partition of an input and leave, while the group stays at one offset before
 * that input. A supervisor that restarts a failed task of Kafka Connect causes that. In a rebalance, no member leaves.
 */
export class RejoinLoop {
  /** The number of consumers that have left at the same offset. */
  count = 0;
  /** When the first and the last of them left. */
  firstMs = 0;
  lastMs = 0;
  readonly #work: Work;
  readonly #input: number;
  /** The clients that have joined a group, by process and client id, and whether they have fetched the partition since. */
  readonly #hasFetched = new Map<string, boolean>();
  #committedOffset: number | undefined;

  constructor(work: Work, input: number) {
    this.#work = work;
    this.#input = input;
  }

  read({ process, request: { api, clientId, topics, groups, timestampMs } }: RequestEvent): void {
    const client = `${process} ${clientId}`;
    if (api === "JoinGroup") this.#hasFetched.set(client, false);
    else if (api === "Fetch" && this.#hasFetched.has(client)) {
      if (topics.some(({ topic, partitions }) => this.#hasInput(topic, partitions)))
        this.#hasFetched.set(client, true);
    } else if (api === "LeaveGroup") {
      if (this.#hasFetched.get(client) === true) this.#onLeave(groups[0] ?? "", timestampMs);
      this.#hasFetched.delete(client);
    }
  }

  /** A consumer that works in turns leaves too, but it commits more each time. Without a commit, the two look the same. */
  #onLeave(group: string, timeMs: number): void {
    const { traffic, deliveries } = this.#work;
    const { offset } =
      traffic.lags
        .get(group)
        ?.offsets?.find(({ topic, partition }) => this.#hasInput(topic, [partition])) ?? {};
    if (offset === undefined || offset > (deliveries.offsets[this.#input] ?? -1)) return;
    if (offset !== this.#committedOffset) [this.count, this.firstMs] = [0, timeMs];
    this.#committedOffset = offset;
    this.count += 1;
    this.lastMs = timeMs;
  }

  #hasInput(topic: string, partitions: readonly number[]): boolean {
    const { inputTopic, deliveries } = this.#work;
    return topic === inputTopic && partitions.includes(deliveries.partitionOf(this.#input));
  }
}
