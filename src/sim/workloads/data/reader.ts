import { ConnectionLostError } from "../../clients/client.ts";
import { type ClientWorld, ClusterClient, RETRY_BACKOFF_MS } from "./cluster-client.ts";
import type { DataHistory } from "./history.ts";
import { type Fetched, fetchFrom, type FetchWorld, type Position } from "./fetch.ts";
import { keyOf, type PlannedTopic } from "./plan.ts";

export interface ReaderWorld extends ClientWorld {
  readonly history: DataHistory;
  readonly topics: readonly PlannedTopic[];
  readonly fetch: FetchWorld;
  readonly isOver: () => boolean;
  /** whether what a consumer has read is there still. */
  readonly judgeRange: (isThere: boolean, detail: () => string) => void;
}

const MAX_WAIT_MS = 500;

/** A consumer with an assignment of its own: all partitions, from their start. */
export class DataReader {
  readonly #world: ReaderWorld;
  readonly #name: string;
  readonly #client: ClusterClient;
  readonly #positions: readonly Position[];
  /** Brokers that are asked. */
  readonly #asked = new Set<number>();
  /** Of each partition: the high watermark, as it was last told. */
  readonly #ends = new Map<string, number>();

  constructor(world: ReaderWorld, name: string) {
    this.#world = world;
    this.#name = name;
    this.#client = new ClusterClient(world, name);
    this.#positions = world.topics.flatMap((topic) =>
      Array.from({ length: topic.partitionCount }, (_, partitionIndex) => {
        const key = keyOf(topic, partitionIndex);
        return { topic: topic.name, partitionIndex, key, offset: 0 };
      }),
    );
  }

  /** Until the run is over. */
  async run(): Promise<void> {
    await this.#begin();
    while (!this.#world.isOver()) await this.#turn();
    this.#client.close();
  }

  /** Until all has been read that is committed; false: not by the deadline. */
  async readAll(deadlineMs: number): Promise<boolean> {
    await this.#begin();
    while (!this.#isAtEnd && this.#world.clock.nowMs < deadlineMs) await this.#turn();
    this.#client.close();
    return this.#isAtEnd;
  }

  get #isAtEnd(): boolean {
    return this.#positions.every(({ key, offset }) => offset >= (this.#ends.get(key) ?? Infinity));
  }

  async #begin(): Promise<void> {
    await this.#client.refresh(this.#world.topics.map(({ name }) => name));
    this.#assign(false);
  }

  #assign(seeks: boolean): void {
    const nowMs = this.#world.clock.nowMs;
    this.#world.history.add({
      kind: "assign",
      process: this.#name,
      outcome: "ok",
      seeks,
      startedMs: nowMs,
      endedMs: nowMs,
      keys: this.#positions.map(({ key }) => key),
    });
  }

  /** Asks each leader that is not asked yet, and waits for a little. */
  async #turn(): Promise<void> {
    const byLeader = new Map<number, Position[]>();
    for (const position of this.#positions) {
      const leader = this.#client.leaderOf(position.topic, position.partitionIndex);
      if (leader === null) this.#refresh();
      else {
        byLeader.set(leader.leaderId, [...(byLeader.get(leader.leaderId) ?? []), position]);
      }
    }
    const fetches = [...byLeader].flatMap(([brokerId, positions]) =>
      this.#asked.has(brokerId) ? [] : [this.#fetch(brokerId, positions)],
    );
    await Promise.race([...fetches, this.#world.sleep(RETRY_BACKOFF_MS)]);
  }

  async #fetch(brokerId: number, positions: readonly Position[]): Promise<void> {
    this.#asked.add(brokerId);
    const startedMs = this.#world.clock.nowMs;
    try {
      const call = { brokerId, positions, maxWaitMs: MAX_WAIT_MS };
      const asked = new Map(positions.map((position) => [position, position.offset]));
      const all = await fetchFrom(this.#world.fetch, this.#client, call);
      // The next leader may have answered first, and with more.
      const isOvertaken = ({ position, nextOffset }: Fetched): boolean =>
        position.offset !== asked.get(position) && nextOffset < position.offset;
      this.#take(
        all.filter((each) => !isOvertaken(each)),
        startedMs,
      );
      if (all.some(({ error }) => error !== "NONE")) await this.#world.sleep(RETRY_BACKOFF_MS);
    } catch (error) {
      if (!(error instanceof ConnectionLostError)) throw error;
      this.#refresh();
      await this.#world.sleep(RETRY_BACKOFF_MS);
    }
    this.#asked.delete(brokerId);
  }

  #take(all: readonly Fetched[], startedMs: number): void {
    const steps = all.flatMap(({ position: { key }, records }) =>
      records.length === 0 ? [] : [{ kind: "poll" as const, key, records }],
    );
    if (steps.length > 0) {
      const endedMs = this.#world.clock.nowMs;
      const { history } = this.#world;
      history.add({
        kind: "poll",
        process: this.#name,
        outcome: "ok",
        startedMs,
        endedMs,
        steps,
        isolation: "read_uncommitted",
      });
    }
    for (const { position, error, ...found } of all) {
      const { key, offset } = position;
      const isThere = error !== "OFFSET_OUT_OF_RANGE";
      this.#world.judgeRange(isThere, () => `${this.#name} has read ${key} to ${offset}`);
      if (error === "NONE") {
        position.offset = found.nextOffset;
        this.#ends.set(position.key, found.highWatermark);
      } else if (error === "OFFSET_OUT_OF_RANGE") {
        position.offset = 0;
        this.#assign(true);
      } else if (!this.#client.learn(position.topic, position.partitionIndex, found.leader)) {
        this.#refresh();
      }
    }
  }

  #refresh(): void {
    void this.#client.refresh(this.#world.topics.map(({ name }) => name));
  }
}
