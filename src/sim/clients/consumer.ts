import { ZERO_UUID } from "../../base/ids.ts";
import { randomBelow } from "../../base/random.ts";
import { APIS } from "../../protocol/apis.ts";
import { errorName, type ErrorName } from "../../protocol/errors/kafka-error.ts";
import type { FetchResponse } from "../../protocol/messages/01-fetch.ts";
import {
  batchBaseOffset,
  batchNextOffset,
  batchSizeBytes,
  completeBatchesBytes,
  isBatchCrcValid,
  isControl,
} from "../../protocol/records/batch.ts";
import { decompressSync } from "../../protocol/records/compression.ts";
import { batchBody, iterateBatchRecords } from "../../protocol/records/record.ts";
import type { Poll, PolledRecord } from "../checker/operation.ts";
import type { CheckResult } from "../runtime/check-result.ts";
import { AbortedFilter } from "./aborted-filter.ts";
import { ConnectionLostError } from "./client.ts";
import {
  checkErrorCode,
  type ClientTopic,
  type ClientWorld,
  ClusterClient,
  type KnownLeader,
  partitionsOf,
  type TopicPartition,
} from "./cluster-client.ts";
import { identify } from "./recorder.ts";

export interface ConsumerWorld extends ClientWorld {
  readonly topics: readonly ClientTopic[];
  /** The offset below which retention has deleted records, and where a consumer resumes. Default: 0. */
  readonly deletedEndOffsetOf?: (partition: TopicPartition) => number;
  /** Called whenever the position advances, with the records that were received on the way. */
  readonly onRead?: (
    partition: TopicPartition,
    range: { offset: number; endOffset: number; records: readonly PolledRecord[] },
  ) => void;
}

export interface ConsumerOptions {
  /** The client id, and the process name in the history. */
  readonly name: string;
  /** After an offset has failed with CORRUPT_MESSAGE for this long, the consumer seeks past it. Default: never. */
  readonly skipsCorruptAfterMs?: number;
}

/** A consumer's position in one partition. */
interface Position extends TopicPartition {
  offset: number;
}

interface Fetched {
  readonly position: Position;
  readonly error: ErrorName;
  readonly highWatermark: number;
  readonly leader: KnownLeader;
  readonly records: readonly PolledRecord[];
  readonly isolation: "read_committed" | "read_uncommitted";
  /** The offset at which the next fetch starts. */
  readonly nextOffset: number;
}

/** The first Fetch version that names topics by id. */
const VERSION = 13;
const MAX_WAIT_MS = 500;
const MAX_DECOMPRESSED_BYTES = 1_000_000;

/**
 * A consumer without a group, which assigns itself all partitions and reads them from the
 * beginning.
 */
export class SimConsumer {
  readonly #world: ConsumerWorld;
  readonly #name: string;
  readonly #skipsCorruptAfterMs: number;
  readonly #client: ClusterClient;
  readonly #positions: readonly Position[];
  /** Ids of the brokers that have a Fetch request in flight. */
  readonly #fetchingBrokers = new Set<number>();
  /** By partition: the high watermark in the latest Fetch response. */
  readonly #highWatermarks = new Map<string, number>();
  /** By partition: since when fetches at the current position have failed with CORRUPT_MESSAGE. */
  readonly #corruptSinceMs = new Map<string, number>();

  constructor(world: ConsumerWorld, { name, skipsCorruptAfterMs = Infinity }: ConsumerOptions) {
    this.#world = world;
    this.#name = name;
    this.#skipsCorruptAfterMs = skipsCorruptAfterMs;
    this.#client = new ClusterClient(world, name);
    this.#positions = partitionsOf(world.topics).map((partition) => ({ ...partition, offset: 0 }));
  }

  /** Reads until `isOver` returns true. */
  async run(isOver: () => boolean): Promise<void> {
    await this.#begin();
    while (!isOver()) await this.#poll();
    this.#client.close();
  }

  /**
   * Reads every partition up to its offset in `endOffsets`, or else up to its high watermark. Reports a
   * finding if that takes longer than `timeoutMs`.
   */
  async readAll(timeoutMs: number, endOffsets?: ReadonlyMap<string, number>): Promise<void> {
    const { clock, result } = this.#world;
    const deadlineMs = clock.nowMs + timeoutMs;
    const ends = endOffsets ?? this.#highWatermarks;
    const unread = (): Position[] =>
      this.#positions.filter(({ key, offset }) => offset < (ends.get(key) ?? Infinity));
    await this.run(() => unread().length === 0 || clock.nowMs >= deadlineMs);
    for (const { key, offset } of unread()) {
      result.report("convergence", `${this.#name} could not read ${key} beyond offset ${offset}`);
    }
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

  /**
   * Sends a Fetch to each leader that has none in flight, then waits for a response or the retry
   * backoff.
   */
  async #poll(): Promise<void> {
    const byLeader = new Map<number, Position[]>();
    for (const position of this.#positions) {
      const leader = this.#client.leaderOf(position.topic, position.partitionIndex);
      if (leader === null) this.#refresh();
      else {
        byLeader.set(leader.leaderId, [...(byLeader.get(leader.leaderId) ?? []), position]);
      }
    }
    const fetches = [...byLeader].flatMap(([brokerId, positions]) =>
      this.#fetchingBrokers.has(brokerId) ? [] : [this.#fetch(brokerId, positions)],
    );
    await Promise.race([...fetches, this.#world.sleep(this.#world.config.retryBackoffMs)]);
  }

  async #fetch(brokerId: number, positions: readonly Position[]): Promise<void> {
    this.#fetchingBrokers.add(brokerId);
    const startedMs = this.#world.clock.nowMs;
    try {
      const call = { brokerId, positions, maxWaitMs: MAX_WAIT_MS };
      const fetchOffsets = new Map(positions.map((position) => [position, position.offset]));
      const all = await fetchFrom(this.#world, this.#client, call);
      // A new leader may have responded first and already advanced the position further.
      const isOvertaken = ({ position, nextOffset }: Fetched): boolean =>
        position.offset !== fetchOffsets.get(position) && nextOffset < position.offset;
      this.#onFetched(
        all.filter((each) => !isOvertaken(each)),
        fetchOffsets,
        startedMs,
      );
      if (all.some(({ error }) => error !== "NONE"))
        await this.#world.sleep(this.#world.config.retryBackoffMs);
    } catch (error) {
      if (!(error instanceof ConnectionLostError)) throw error;
      this.#refresh();
      await this.#world.sleep(this.#world.config.retryBackoffMs);
    }
    this.#fetchingBrokers.delete(brokerId);
  }

  #onFetched(
    all: readonly Fetched[],
    fetchOffsets: ReadonlyMap<Position, number>,
    startedMs: number,
  ): void {
    recordPoll(this.#world, this.#name, startedMs, all);
    for (const { position, error, ...found } of all) {
      const { key, offset } = position;
      if (error === "OFFSET_OUT_OF_RANGE" && this.#maybeSkipDeleted(position)) continue;
      checkInRange(
        this.#world,
        error,
        () =>
          `${this.#name} got OFFSET_OUT_OF_RANGE for ${key} after reading up to offset ${offset}`,
      );
      if (error === "CORRUPT_MESSAGE") this.#maybeSkipCorrupt(position);
      else this.#corruptSinceMs.delete(key);
      if (error === "NONE") {
        const { records, nextOffset: endOffset } = found;
        // Another broker's OFFSET_OUT_OF_RANGE may have reset the position during this fetch.
        const readOffset = Math.max(offset, fetchOffsets.get(position) ?? 0);
        this.#world.onRead?.(position, { offset: readOffset, endOffset, records });
        position.offset = endOffset;
        this.#highWatermarks.set(position.key, found.highWatermark);
      } else if (error === "OFFSET_OUT_OF_RANGE") {
        position.offset = 0;
        this.#assign(true);
      } else if (
        !this.#client.applyLeaderHint(position.topic, position.partitionIndex, found.leader)
      ) {
        this.#refresh();
      }
    }
  }

  #maybeSkipDeleted(position: Position): boolean {
    const deletedEndOffset = this.#world.deletedEndOffsetOf?.(position) ?? 0;
    if (position.offset >= deletedEndOffset) return false;
    position.offset = deletedEndOffset;
    this.#assign(true);
    return true;
  }

  #maybeSkipCorrupt(position: Position): void {
    const { nowMs } = this.#world.clock;
    const sinceMs = this.#corruptSinceMs.get(position.key) ?? nowMs;
    this.#corruptSinceMs.set(position.key, sinceMs);
    if (nowMs - sinceMs < this.#skipsCorruptAfterMs) return;
    this.#corruptSinceMs.delete(position.key);
    position.offset += 1;
    this.#assign(true);
  }

  #refresh(): void {
    void this.#client.refresh(this.#world.topics.map(({ name }) => name));
  }
}

/**
 * Fetches once from a partition's leader on behalf of a group member, and records the poll under the
 * name `process`. Refreshes the metadata after any failure.
 */
export async function pollOnce(
  world: ClientWorld,
  client: ClusterClient,
  call: { readonly process: string; readonly position: Position; readonly maxWaitMs: number },
): Promise<Pick<Fetched, "error" | "nextOffset" | "records">> {
  const { process, position, maxWaitMs } = call;
  const brokerId = client.leaderOf(position.topic, position.partitionIndex)?.leaderId;
  const startedMs = world.clock.nowMs;
  let fetched: Fetched | undefined;
  try {
    if (brokerId !== undefined) {
      [fetched] = await fetchFrom(world, client, { brokerId, positions: [position], maxWaitMs });
    }
  } catch (error) {
    if (!(error instanceof ConnectionLostError)) throw error;
  }
  if (fetched?.error !== "NONE") await client.refresh([position.topic]);
  if (fetched === undefined)
    return { error: "NOT_LEADER_OR_FOLLOWER", nextOffset: position.offset, records: [] };
  recordPoll(world, process, startedMs, [fetched]);
  return fetched;
}

/** An offset that a consumer has reached must stay in range (invariant `no-consumer-rewind`). */
export function checkInRange(world: ClientWorld, error: ErrorName, detail: () => string): void {
  if (!world.mayLose)
    world.result.check("no-consumer-rewind", error !== "OFFSET_OUT_OF_RANGE", detail);
}

function recordPoll(
  { history, clock }: ClientWorld,
  process: string,
  startedMs: number,
  all: readonly Fetched[],
): void {
  const polled = all.filter(({ records }) => records.length > 0);
  const isolation = polled[0]?.isolation;
  if (isolation === undefined) return;
  const steps = polled.map(({ position: { key }, records }): Poll => ({
    kind: "poll",
    key,
    records,
  }));
  history.add({
    kind: "poll",
    process,
    outcome: "ok",
    startedMs,
    endedMs: clock.nowMs,
    steps,
    isolation,
  });
}

/** Sends one Fetch request for partitions that the broker leads. Throws ConnectionLostError. */
async function fetchFrom(
  world: ClientWorld,
  client: ClusterClient,
  call: {
    readonly brokerId: number;
    readonly positions: readonly Position[];
    readonly maxWaitMs: number;
  },
): Promise<readonly Fetched[]> {
  const { brokerId, positions } = call;
  const { version, partitionMaxBytes, ...limits } = fetchParameters(world, call.maxWaitMs);
  const names = [...new Set(positions.map(({ topic }) => topic))];
  const body = {
    ...limits,
    minBytes: 1,
    topics: names.map((topic) => ({
      topic,
      topicId: client.topic(topic)?.topicId ?? ZERO_UUID,
      partitions: positions
        .filter((position) => position.topic === topic)
        .map(({ partitionIndex, offset }) => ({
          partition: partitionIndex,
          currentLeaderEpoch: client.leaderOf(topic, partitionIndex)?.leaderEpoch ?? -1,
          fetchOffset: offset,
          partitionMaxBytes,
        })),
    })),
    forgottenTopicsData: [],
  };
  const connection = await client.broker(brokerId);
  const fetchResponse = await client.request(connection, APIS.fetch, { version, body });
  checkErrorCode(world, APIS.fetch, fetchResponse.errorCode);
  const isolation = limits.isolationLevel === 0 ? "read_uncommitted" : "read_committed";
  return positions.flatMap((position) => {
    const topicId = client.topic(position.topic)?.topicId;
    const found = fetchResponse.responses
      .find((response) => response.topicId === topicId || response.topic === position.topic)
      ?.partitions.find(({ partitionIndex }) => partitionIndex === position.partitionIndex);
    if (found === undefined) return [];
    checkErrorCode(world, APIS.fetch, found.errorCode);
    return [{ ...fetchedOf(position, found, world.result), isolation }];
  });
}

function fetchParameters({ config, random }: ClientWorld, maxWaitMs: number) {
  const isolationLevel = config.isolation === "read_committed" ? 1 : 0;
  if (!config.variesRequests) {
    return {
      version: VERSION,
      maxWaitMs,
      maxBytes: 1_000_000,
      partitionMaxBytes: 100_000,
      isolationLevel,
    };
  }
  return {
    version: 4 + randomBelow(random, 15),
    maxWaitMs: randomBelow(random, maxWaitMs + 1),
    maxBytes: 1 + randomBelow(random, 200_000),
    partitionMaxBytes: 1 + randomBelow(random, 50_000),
    isolationLevel: Math.max(isolationLevel, randomBelow(random, 2)),
  };
}

function fetchedOf(
  position: Position,
  partition: FetchResponse["responses"][number]["partitions"][number],
  result: CheckResult,
): Omit<Fetched, "isolation"> {
  const { key, offset } = position;
  const { highWatermark, currentLeader: leader } = partition;
  const bytes = partition.records ?? Buffer.alloc(0);
  const records: PolledRecord[] = [];
  const aborted = new AbortedFilter(partition.abortedTransactions ?? []);
  let nextOffset = offset;
  // The size limit may truncate the last batch, which clients discard.
  const end = completeBatchesBytes(bytes);
  for (let at = 0; at < end; at += batchSizeBytes(bytes, at)) {
    const baseOffset = batchBaseOffset(bytes, at);
    const before = at === 0 ? baseOffset : nextOffset;
    result.check(
      "offsets-increase",
      baseOffset >= before,
      () =>
        `${key}: a batch starts at offset ${baseOffset}, but the previous one ends at ${before}`,
    );
    result.check(
      "batch-checksum-valid",
      isBatchCrcValid(bytes, at),
      () => `${key}: the batch at offset ${baseOffset} has an invalid checksum`,
    );
    nextOffset = batchNextOffset(bytes, at);
    if (aborted.skips(bytes, at) || isControl(bytes, at)) continue;
    const { type, body } = batchBody(bytes, at);
    const decompressed = decompressSync(type, body, MAX_DECOMPRESSED_BYTES);
    for (const record of iterateBatchRecords(bytes, at, decompressed)) {
      if (record.offset < offset) continue;
      records.push({ offset: record.offset, ...identify(record) });
    }
  }
  const isCommitted = records.length === 0 || nextOffset <= highWatermark;
  result.check(
    "read-only-committed",
    isCommitted,
    () => `${key}: read up to offset ${nextOffset}, beyond the high watermark ${highWatermark}`,
  );
  const error = errorName(partition.errorCode);
  return { position, error, highWatermark, leader, records, nextOffset };
}
