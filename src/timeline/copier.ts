import { join } from "node:path";
import { delay, SystemClock } from "../base/clock.ts";
import { type Uuid, ZERO_UUID } from "../base/ids.ts";
import { ConnectionError } from "../client/connection-error.ts";
import { Connection } from "../client/connection.ts";
import type { SendRequest } from "../client/send-request.ts";
import { SUPERVISOR_CLIENT_ID } from "../intercept/call.ts";
import { APIS } from "../protocol/apis.ts";
import { errorName } from "../protocol/errors/kafka-error.ts";
import { DEBUGGING_REPLICA_ID } from "../protocol/messages/01-fetch.ts";
import { EARLIEST_TIMESTAMP, LATEST_TIMESTAMP } from "../protocol/messages/02-list-offsets.ts";
import type { AuditJob } from "./job.ts";
import { LogCopy } from "./log-copy.ts";
import type { FinalLog, PartitionState } from "./source.ts";
import { traitsOf } from "./target-traits.ts";

/** The time limits of one request. A broker that takes longer may be paused, and may be replaced. */
const MIN_REQUEST_MS = 2_000;
const MAX_REQUEST_MS = 5_000;
const FETCH_BYTES = 2 * 1024 * 1024;
const CONSUMER_REPLICA_ID = -1;

/** Older versions would not check the leader epoch (ListOffsets) or the topic id (Fetch). */
const HOLDFAST_VERSIONS = { listOffsets: { first: 4, last: 5 }, fetch: { first: 13, last: 13 } };
/** From Fetch version 11 on, a Kafka leader may refer any client to a follower (KIP-392), and a follower serves it. */
const KAFKA_VERSIONS = { listOffsets: { first: 2, last: 5 }, fetch: { first: 4, last: 10 } };

const clock = new SystemClock();

/** A partition and its current leader. The leader epoch is -1 if the brokers do not report one. */
export type ReplicationSource = Omit<PartitionState, "timeMs" | "replicas" | "isUnclean">;

/** The reason why a log cannot be copied yet. Its message is the end of a sentence. */
export class NotFinalError extends Error {}

/** A reason why a log cannot be copied, which waiting does not remove. Its message goes on with the remedy. */
export class UnreadableError extends NotFinalError {}

/** Reads logs from their leaders, over one connection per broker. Its methods reject with NotFinalError. */
export class Copier {
  readonly #job: AuditJob;
  readonly #versions: typeof KAFKA_VERSIONS;
  /** After one request to a broker has failed or timed out, the others fail at once. */
  readonly #connections = new Map<number, Promise<Connection>>();
  /** The log end offset that each partition had when it was first seen in a leader epoch. */
  readonly #endOffsets = new Map<string, number>();

  constructor(job: AuditJob) {
    this.#job = job;
    this.#versions = traitsOf(job.target).isProxied ? KAFKA_VERSIONS : HOLDFAST_VERSIONS;
  }

  /** Copies the batches from the log start offset up to the high watermark. */
  async copy(state: ReplicationSource): Promise<FinalLog> {
    const endOffset = await this.#committedEndOffset(state);
    const { topic, topicId, partition } = state;
    let logStartOffset = await this.#listOffset(state, EARLIEST_TIMESTAMP);
    const name = `${encodeURIComponent(topicId)}.${partition}`;
    const copy = new LogCopy(join(this.#job.copyDirectory, name));
    // Fetch even from an empty log: of these requests, only Fetch checks the topic id.
    let offset = logStartOffset;
    do {
      const fetched = await this.#fetch(state, offset);
      logStartOffset = Math.max(logStartOffset, fetched.logStartOffset);
      const nextOffset = fetched.records && copy.append(fetched.records, endOffset);
      // If the batches begin at the end offset or later, compaction has removed the rest.
      if (nextOffset === null && fetched.records?.length) break;
      if (nextOffset === null && offset < endOffset) {
        throw new NotFinalError(`its leader returned no records at offset ${offset}`);
      }
      offset = nextOffset ?? offset;
    } while (offset < endOffset);
    logStartOffset = Math.min(logStartOffset, endOffset);
    return copy.finish({ topic, topicId, partition, logStartOffset, endOffset });
  }

  /** Closes the connections, and forgets which brokers have not responded. */
  async disconnect(): Promise<void> {
    for (const opening of this.#connections.values()) (await opening.catch(() => null))?.close();
    this.#connections.clear();
  }

  /** Returns the high watermark, once it covers the records that the leader had at the first call. */
  async #committedEndOffset(state: ReplicationSource): Promise<number> {
    const key = `${state.topicId} ${state.partition} ${String(state.leader)} ${state.leaderEpoch}`;
    const logEndOffset =
      this.#endOffsets.get(key) ??
      (await this.#listOffset(state, LATEST_TIMESTAMP, DEBUGGING_REPLICA_ID));
    this.#endOffsets.set(key, logEndOffset);
    const highWatermark = await this.#listOffset(state, LATEST_TIMESTAMP);
    if (highWatermark >= logEndOffset) return highWatermark;
    throw new NotFinalError(
      `its records from offset ${highWatermark} on are not committed yet ` +
        `(the leader is node ${String(state.leader)}, and the ISR is ${state.isr.join(", ")})`,
    );
  }

  /** Returns the function that sends requests to a broker. `subject` names the broker in errors. */
  senderTo(nodeId: number, subject: string): SendRequest {
    return async (api, versions, body) => {
      const opening = this.#connections.get(nodeId) ?? this.#connect(nodeId, subject);
      this.#connections.set(nodeId, opening);
      try {
        return await (await opening).send(api, versions, body);
      } catch (cause) {
        if (!(cause instanceof ConnectionError)) throw cause;
        const { kind, stage, reason } = cause.failure;
        const failure =
          stage === "sasl" && kind === "failed"
            ? `rejects the login (${reason})`
            : "does not respond";
        const problem = kind === "unsupported" ? `cannot serve ${api.name} (${reason})` : failure;
        throw new NotFinalError(`${subject} ${problem}`, { cause });
      }
    };
  }

  async #listOffset(
    state: ReplicationSource,
    timestamp: bigint,
    replicaId = CONSUMER_REPLICA_ID,
  ): Promise<number> {
    const { topic: name, partition: partitionIndex, leaderEpoch: currentLeaderEpoch } = state;
    const response = await this.#leaderOf(state)(APIS.listOffsets, this.#versions.listOffsets, {
      replicaId,
      isolationLevel: 0,
      topics: [{ name, partitions: [{ partitionIndex, currentLeaderEpoch, timestamp }] }],
      timeoutMs: 0,
    });
    return checked(state, response.topics[0]?.partitions[0]).offset;
  }

  async #fetch(state: ReplicationSource, fetchOffset: number) {
    const { topic, partition, leaderEpoch: currentLeaderEpoch } = state;
    const partitions = [
      { partition, currentLeaderEpoch, fetchOffset, partitionMaxBytes: FETCH_BYTES },
    ];
    const isHoldfast = this.#versions === HOLDFAST_VERSIONS;
    // Holdfast's ledger has the id from a node's metadata.
    const topicId = isHoldfast ? (state.topicId as Uuid) : ZERO_UUID;
    for (let throttledMs = 0; ;) {
      const { responses, throttleTimeMs } = await this.#leaderOf(state)(
        APIS.fetch,
        this.#versions.fetch,
        {
          // With the debugging replica id, a Holdfast leader never refers to a follower.
          replicaId: isHoldfast ? DEBUGGING_REPLICA_ID : CONSUMER_REPLICA_ID,
          maxWaitMs: 0,
          minBytes: 0,
          topics: [{ topic, topicId, partitions }],
          forgottenTopicsData: [],
        },
      );
      // Above its quota, a client gets an empty response, and the broker mutes the connection (KIP-219).
      throttledMs += throttleTimeMs;
      if (responses.length === 0 && throttledMs > this.#job.timeoutMs) {
        throw new UnreadableError(
          "its leader throttles the audit's Fetch requests. Raise the quota consumer_byte_rate of the user",
        );
      }
      if (throttleTimeMs > 0) await delay(clock, throttleTimeMs);
      if (throttleTimeMs > 0 && responses.length === 0) continue;
      return checked(state, responses[0]?.partitions[0]);
    }
  }

  #leaderOf({ leader }: ReplicationSource): SendRequest {
    if (leader === null) throw new NotFinalError("it has no leader");
    return this.senderTo(leader, `its leader, node ${leader},`);
  }

  #connect(nodeId: number, subject: string): Promise<Connection> {
    const broker = this.#job.brokers.find((each) => each.nodeId === nodeId);
    if (broker === undefined) throw new NotFinalError(`${subject} has no known address`);
    const { security, isPoweredOff, ...address } = broker;
    if (isPoweredOff === true) throw new NotFinalError(`${subject} is powered off`);
    const timeoutMs = Math.max(MIN_REQUEST_MS, Math.min(this.#job.timeoutMs, MAX_REQUEST_MS));
    return Connection.open(address, { clientId: SUPERVISOR_CLIENT_ID, security, timeoutMs });
  }
}

/** Returns a partition's part of a response. Throws NotFinalError if it has an error. */
function checked<Result extends { readonly errorCode: number }>(
  { leader }: ReplicationSource,
  result: Result | undefined,
): Result {
  if (result?.errorCode === 0) return result;
  const error = result === undefined ? "no result" : errorName(result.errorCode);
  throw new NotFinalError(`its leader, node ${String(leader)}, returned ${error}`);
}
