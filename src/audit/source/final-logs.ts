import { join } from "node:path";
import { must } from "../../base/assert.ts";
import { delay, SystemClock } from "../../base/clock.ts";
import type { Uuid } from "../../base/ids.ts";
import { SUPERVISOR_CLIENT_ID } from "../../intercept/call.ts";
import { DEBUGGING_REPLICA_ID } from "../../protocol/messages/01-fetch.ts";
import { EARLIEST_TIMESTAMP, LATEST_TIMESTAMP } from "../../protocol/messages/02-list-offsets.ts";
import { LogCopy } from "./log-copy.ts";
import { LedgerReader } from "./reader.ts";
import type { FinalLog, PartitionState } from "./source.ts";
import { APIS } from "../../protocol/apis.ts";
import { errorName } from "../../protocol/errors/kafka-error.ts";
import { ConnectionError } from "../../client/connection-error.ts";
import { Connection } from "../../client/connection.ts";
import type { SendRequest } from "../../client/send-request.ts";
import type { AuditJob } from "./job.ts";

// The log of a partition is final, as far as the events up to the audit's beginning go, when:
//
// - it comes from the leader of the highest leader epoch in the ledger. No node has acknowledged or
//   delivered a record in a later epoch, and the replicas of earlier leaders truncate to this one.
// - that leader has committed all records that it had when the audit began. Until then, a record that
//   was acknowledged under acks=1 may still be either replicated or lost.
//
// Neither needs all nodes to run. A log that does not get there in time is left out.

/** The time limits of one request. A broker that takes longer may be paused, and may be replaced. */
const [MIN_REQUEST_MS, MAX_REQUEST_MS] = [2_000, 5_000];
const RETRY_MS = 50;
const FETCH_BYTES = 2 * 1024 * 1024;
/** Older versions would not check the leader epoch (ListOffsets) or the topic id (Fetch). */
const LIST_OFFSETS_VERSIONS = { first: 4, last: 5 };
const FETCH_VERSIONS = { first: 13, last: 13 };
const CONSUMER_REPLICA_ID = -1;
/** Max partitions that the problems name one by one. */
const MAX_PROBLEMS = 10;

const clock = new SystemClock();

/** Copies the final log of each partition. `problems` has a sentence for each that is missing. */
export async function copyFinalLogs(
  job: AuditJob,
): Promise<{ readonly logs: readonly FinalLog[]; readonly problems: readonly string[] }> {
  const deadlineMs = clock.nowMs() + job.timeoutMs;
  const copier = new Copier(job);
  const readStates = () => new LedgerReader(job.ledger).metadata().currentStates;
  let states = readStates();
  const wanted = new Set(states.map(keyOf));
  const logs: FinalLog[] = [];
  for (;;) {
    const problems: string[] = [];
    for (const state of states.filter((each) => wanted.has(keyOf(each)))) {
      try {
        logs.push(await copier.copy(state));
        wanted.delete(keyOf(state));
      } catch (error) {
        if (!(error instanceof NotFinalError)) throw error;
        problems.push(
          `Partition ${state.topic}-${state.partition} was not audited: ${error.message}.`,
        );
      }
    }
    await copier.disconnect();
    if (problems.length === 0 || clock.nowMs() >= deadlineMs) {
      return { logs, problems: withAdvice(problems, job.timeoutMs) };
    }
    await delay(clock, RETRY_MS);
    states = readStates();
  }
}

/** The reason why a log cannot be copied yet. Its message is the end of a sentence. */
class NotFinalError extends Error {}

/** Copies logs from their leaders, over one connection per broker. */
class Copier {
  readonly #job: AuditJob;
  /** After one request to a broker has failed or timed out, the others fail at once. */
  readonly #connections = new Map<number, Promise<Connection>>();
  /** The log end offset that each partition had when it was first seen in a leader epoch. */
  readonly #endOffsets = new Map<string, number>();

  constructor(job: AuditJob) {
    this.#job = job;
  }

  /** Rejects with NotFinalError. */
  async copy(state: PartitionState): Promise<FinalLog> {
    const { topic, topicId, partition } = state;
    const endOffset = await this.#committedEndOffset(state);
    let logStartOffset = await this.#listOffset(state, EARLIEST_TIMESTAMP, CONSUMER_REPLICA_ID);
    const copy = new LogCopy(join(this.#job.copyDirectory, keyOf(state)));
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
  async #committedEndOffset(state: PartitionState): Promise<number> {
    const key = `${keyOf(state)} ${state.leaderEpoch}`;
    const logEndOffset =
      this.#endOffsets.get(key) ??
      (await this.#listOffset(state, LATEST_TIMESTAMP, DEBUGGING_REPLICA_ID));
    this.#endOffsets.set(key, logEndOffset);
    const highWatermark = await this.#listOffset(state, LATEST_TIMESTAMP, CONSUMER_REPLICA_ID);
    if (highWatermark >= logEndOffset) return highWatermark;
    throw new NotFinalError(
      `its records from offset ${highWatermark} on are not committed yet ` +
        `(the leader is node ${String(state.leader)}, and the ISR is ${state.isr.join(", ")})`,
    );
  }

  async #listOffset(state: PartitionState, timestamp: bigint, replicaId: number): Promise<number> {
    const { topic: name, partition: partitionIndex, leaderEpoch: currentLeaderEpoch } = state;
    const response = await this.#senderTo(state)(APIS.listOffsets, LIST_OFFSETS_VERSIONS, {
      replicaId,
      isolationLevel: 0,
      topics: [{ name, partitions: [{ partitionIndex, currentLeaderEpoch, timestamp }] }],
      timeoutMs: 0,
    });
    return checked(state, response.topics[0]?.partitions[0]).offset;
  }

  async #fetch(state: PartitionState, fetchOffset: number) {
    const { partition, leaderEpoch: currentLeaderEpoch } = state;
    const partitions = [
      { partition, currentLeaderEpoch, fetchOffset, partitionMaxBytes: FETCH_BYTES },
    ];
    const response = await this.#senderTo(state)(APIS.fetch, FETCH_VERSIONS, {
      // With this replica id, the leader never refers to a follower.
      replicaId: DEBUGGING_REPLICA_ID,
      maxWaitMs: 0,
      minBytes: 0,
      // The ledger has the id from a node's metadata.
      topics: [{ topic: "", topicId: state.topicId as Uuid, partitions }],
      forgottenTopicsData: [],
    });
    return checked(state, response.responses[0]?.partitions[0]);
  }

  /** Returns the function that sends requests to a partition's leader. It rejects with NotFinalError. */
  #senderTo({ leader }: PartitionState): SendRequest {
    if (leader === null) throw new NotFinalError("it has no leader");
    return async (api, versions, body) => {
      const opening = this.#connections.get(leader) ?? this.#connect(leader);
      this.#connections.set(leader, opening);
      try {
        return await (await opening).send(api, versions, body);
      } catch (cause) {
        if (!(cause instanceof ConnectionError)) throw cause;
        const { kind, reason } = cause.failure;
        const problem =
          kind === "unsupported" ? `cannot serve ${api.name} (${reason})` : "does not respond";
        throw new NotFinalError(`its leader, node ${leader}, ${problem}`, { cause });
      }
    };
  }

  #connect(nodeId: number): Promise<Connection> {
    const broker = this.#job.brokers.find((each) => each.nodeId === nodeId);
    const { security, ...address } = must(broker, "a leader is a broker");
    const timeoutMs = Math.max(MIN_REQUEST_MS, Math.min(this.#job.timeoutMs, MAX_REQUEST_MS));
    return Connection.open(address, { clientId: SUPERVISOR_CLIENT_ID, security, timeoutMs });
  }
}

/** Returns a partition's part of a response. Throws NotFinalError if it has an error. */
function checked<Result extends { readonly errorCode: number }>(
  { leader }: PartitionState,
  result: Result | undefined,
): Result {
  if (result?.errorCode === 0) return result;
  const error = result === undefined ? "no result" : errorName(result.errorCode);
  throw new NotFinalError(`its leader, node ${String(leader)}, returned ${error}`);
}

function withAdvice(problems: readonly string[], timeoutMs: number): readonly string[] {
  if (problems.length === 0) return [];
  const omitted = problems.length - MAX_PROBLEMS;
  return [
    ...problems.slice(0, MAX_PROBLEMS),
    ...(omitted > 0 ? [`More partitions were not audited: ${omitted}.`] : []),
    `The audit waited ${timeoutMs} ms for these partitions. Start or resume the nodes, heal the ` +
      "network and remove the disk faults, then audit again.",
  ];
}

function keyOf({ topicId, partition }: PartitionState): string {
  return `${topicId}.${partition}`;
}
