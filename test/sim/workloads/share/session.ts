import { must } from "../../../../src/base/assert.ts";
import type { Uuid } from "../../../../src/base/ids.ts";
import { APIS } from "../../../../src/protocol/apis.ts";
import { errorName, type ErrorName } from "../../../../src/protocol/errors/kafka-error.ts";
import type { ShareFetchResponse } from "../../../../src/protocol/messages/78-share-fetch.ts";
import { ACKNOWLEDGE_TYPES } from "../../../../src/protocol/messages/79-share-acknowledge.ts";
import { isControl } from "../../../../src/protocol/records/batch.ts";
import { splitBatches } from "../../../../src/protocol/records/fetched-batches.ts";
import { ConnectionLostError, type SimClient } from "../../../../src/sim/clients/client.ts";
import { type ClientWorld, ClusterClient } from "../../../../src/sim/clients/cluster-client.ts";
import type { ClusterNode } from "../../../../src/sim/cluster/node.ts";
import { decodeRecords } from "../data/committed-log.ts";
import type { ShareChecks } from "./checks.ts";
import {
  type AcknowledgeOutcome,
  type AcknowledgeType,
  type Acquired,
  type Holder,
} from "./deliveries.ts";
import { GROUP_ID } from "./plan.ts";

export interface SessionWorld extends ClientWorld {
  readonly checks: ShareChecks;
  /** Called when a response has an error for one of its partitions, or when there is no response. */
  readonly onStaleMetadata: () => void;
}

/** The configuration of a share consumer. */
export interface SessionOptions {
  readonly memberId: string;
  readonly topicId: Uuid;
  /** The version of ShareFetch and ShareAcknowledge. */
  readonly version: number;
  readonly shareAcquireMode: number;
  readonly maxRecords: number;
  readonly maxBytes: number;
}

export interface Received extends Acquired {
  readonly partitionIndex: number;
}

export interface Acknowledgement {
  readonly partitionIndex: number;
  readonly offset: number;
  readonly type: AcknowledgeType;
}

type FetchedPartition = ShareFetchResponse["responses"][number]["partitions"][number];
/** Reports the outcome of a request's acknowledgements, from each partition's error. Null is no response. */
type Settle = (errorOf: (partitionIndex: number) => ErrorName | null) => void;

const INITIAL_EPOCH = 0;
const FINAL_EPOCH = -1;
const MAX_WAIT_MS = 500;
/** How long a running broker may take to finish a fetch whose connection has closed. */
const LATE_FETCH_MS = MAX_WAIT_MS + 500;
const NO_RECORDS = { maxWaitMs: 0, minBytes: 0, maxBytes: 0, maxRecords: 0, batchSize: 0 };
const SESSION_ERRORS: readonly ErrorName[] = [
  "SHARE_SESSION_NOT_FOUND",
  "INVALID_SHARE_SESSION_EPOCH",
];
/** The errors of an acknowledgement that has changed nothing. */
const DEFINITE_ERRORS: readonly ErrorName[] = [
  ...SESSION_ERRORS,
  "INVALID_RECORD_STATE",
  // The offsets are past those that a new leader has delivered.
  "INVALID_REQUEST",
];
/** The errors that Kafka returns for a partition while a leader or the share coordinator fails. */
const FAILOVER_ERRORS: readonly ErrorName[] = [
  "NOT_LEADER_OR_FOLLOWER",
  "FENCED_LEADER_EPOCH",
  "UNKNOWN_TOPIC_OR_PARTITION",
  "UNKNOWN_TOPIC_ID",
  "KAFKA_STORAGE_ERROR",
  "OFFSET_NOT_AVAILABLE",
  "COORDINATOR_NOT_AVAILABLE",
  "UNKNOWN_SERVER_ERROR",
];

/**
 * A member's share session on one broker. Like the Java client, it has one request in flight, lists
 * only the partitions that have changed, and drops its acknowledgements when it must start over.
 */
export class ShareSession {
  readonly #world: SessionWorld;
  readonly #options: SessionOptions;
  readonly #node: ClusterNode;
  readonly #client: ClusterClient;
  #epoch = INITIAL_EPOCH;
  #partitions: readonly number[] = [];
  /** Null until a ShareFetch opens the session. */
  #holder: Holder | null = null;
  #isDisconnected = false;

  constructor(world: SessionWorld, node: ClusterNode, options: SessionOptions) {
    this.#world = world;
    this.#node = node;
    this.#options = options;
    this.#client = new ClusterClient(world, options.memberId);
  }

  /** The partitions that the broker has in the session. */
  get partitions(): readonly number[] {
    return this.#partitions;
  }

  /** Sends a ShareFetch, and returns what it has acquired. Returns null after any error. */
  async fetch(
    partitions: readonly number[],
    pending: readonly Acknowledgement[],
  ): Promise<Received[] | null> {
    const { checks, clock } = this.#world;
    const connection = await this.#connect();
    if (connection === null) return null;
    const acknowledgements = this.#holder === null ? [] : pending;
    const holder = (this.#holder ??= this.#newHolder(connection));
    const body = this.#fetchBody(partitions, acknowledgements);
    this.#partitions = partitions;
    if (acknowledgements.length > 0) checks.coverage["acknowledgement piggybacked"] += 1;
    const settle = this.#announce(holder, acknowledgements);
    const sentMs = clock.nowMs;
    const before = new Map(partitions.map((each) => [each, checks.leadershipOf(this.#node, each)]));
    const { version } = this.#options;
    const response = await this.#complete(
      this.#client.request(connection, APIS.shareFetch, { version, body }),
    );
    if (response === null && !body.isRenewAck) this.#onFetchLost(partitions, sentMs);
    const fetched = partitionsIn(response);
    settle((index) => errorIn(response, find(fetched, index)?.acknowledgeErrorCode));
    if (response?.errorCode !== 0) return null;
    const received = fetched.flatMap((partition) => {
      const { partitionIndex } = partition;
      const now = checks.leadershipOf(this.#node, partitionIndex);
      const fetch = { holder, sentMs, leadership: now === before.get(partitionIndex) ? now : null };
      const acquired = acquiredIn(partition);
      for (const each of acquired) checks.of(partitionIndex).onAcquired(fetch, each);
      return acquired;
    });
    const errors = fetched.map(({ errorCode }) => this.#check(errorCode, FAILOVER_ERRORS));
    return received.length === 0 && errors.some((error) => error !== "NONE") ? null : received;
  }

  /** Sends a ShareAcknowledge. */
  async acknowledge(acknowledgements: readonly Acknowledgement[], isFinal = false): Promise<void> {
    const holder = this.#holder;
    const connection = holder === null ? null : await this.#connect();
    if (holder === null || connection === null) return;
    const { memberId, version } = this.#options;
    const body = {
      groupId: GROUP_ID,
      memberId,
      shareSessionEpoch: isFinal ? FINAL_EPOCH : this.#epoch,
      isRenewAck: acknowledgements.some(({ type }) => type === "renew"),
      topics: this.#topicsOf([], acknowledgements),
    };
    const settle = this.#announce(holder, acknowledgements);
    if (isFinal) this.#reset();
    const response = await this.#complete(
      this.#client.request(connection, APIS.shareAcknowledge, { version, body }),
    );
    const results = partitionsIn(response);
    settle((index) => errorIn(response, find(results, index)?.errorCode));
  }

  /** Closes the connection for good, as the exit of the process does. */
  disconnect(): void {
    this.#isDisconnected = true;
    this.#reset();
    this.#client.close();
  }

  #newHolder(connection: SimClient): Holder {
    const { memberId } = this.#options;
    const holder: Holder = { memberId, isOpen: () => this.#holder === holder && connection.isOpen };
    return holder;
  }

  #fetchBody(partitions: readonly number[], acknowledgements: readonly Acknowledgement[]) {
    const { memberId, topicId, shareAcquireMode, maxRecords, maxBytes } = this.#options;
    const isRenewAck = acknowledgements.some(({ type }) => type === "renew");
    const added = partitions.filter((index) => !this.#partitions.includes(index));
    const named = new Set([...this.#partitions, ...acknowledgements.map((a) => a.partitionIndex)]);
    const forgotten = [...named.difference(new Set(partitions))];
    const limits = { maxWaitMs: MAX_WAIT_MS, minBytes: 1, maxBytes, maxRecords };
    return {
      groupId: GROUP_ID,
      memberId,
      shareSessionEpoch: this.#epoch,
      ...(isRenewAck ? NO_RECORDS : { ...limits, batchSize: maxRecords }),
      shareAcquireMode,
      isRenewAck,
      topics: this.#topicsOf(added, acknowledgements),
      forgottenTopicsData: forgotten.length === 0 ? [] : [{ topicId, partitions: forgotten }],
    };
  }

  #topicsOf(added: readonly number[], acknowledgements: readonly Acknowledgement[]) {
    const byPartition = Map.groupBy(acknowledgements, ({ partitionIndex }) => partitionIndex);
    const partitions = [...new Set([...added, ...byPartition.keys()])].map((partitionIndex) => ({
      partitionIndex,
      partitionMaxBytes: 0,
      acknowledgementBatches: batchesOf(byPartition.get(partitionIndex) ?? []),
    }));
    return partitions.length === 0 ? [] : [{ topicId: this.#options.topicId, partitions }];
  }

  /** Tells the checks that the acknowledgements are about to be sent. */
  #announce(holder: Holder, acknowledgements: readonly Acknowledgement[]): Settle {
    const { checks } = this.#world;
    const { coverage } = checks;
    if (acknowledgements.length > 0) coverage["acknowledgement sent"] += 1;
    const sent = acknowledgements.map((each) => {
      const deliveries = checks.of(each.partitionIndex);
      // Like Kafka, a broker may give up a dead letter that it cannot write.
      const owesLetter =
        each.type === "reject" && checks.isHealthy && deliveries.holds(holder, each.offset);
      return { each, owesLetter, report: deliveries.onAcknowledge(holder, each.offset, each.type) };
    });
    return (errorOf) => {
      for (const [index, ofPartition] of Map.groupBy(sent, ({ each }) => each.partitionIndex)) {
        const outcome = this.#outcomeOf(errorOf(index));
        for (const { each, owesLetter, report } of ofPartition) {
          report(outcome);
          if (outcome !== "succeeded") continue;
          coverage[each.type] += 1;
          if (owesLetter) checks.onRejected(each);
        }
      }
    };
  }

  #outcomeOf(error: ErrorName | null): AcknowledgeOutcome {
    const { coverage } = this.#world.checks;
    if (error === "NONE") return "succeeded";
    if (error !== null) this.#checkName(error, [...DEFINITE_ERRORS, ...FAILOVER_ERRORS]);
    const hasFailed = error !== null && DEFINITE_ERRORS.includes(error);
    coverage[hasFailed ? "acknowledgement failed" : "acknowledgement in doubt"] += 1;
    return hasFailed ? "failed" : "unknown";
  }

  /** Awaits a response and moves to the next epoch. Returns null if there is no response. */
  async #complete<R extends { errorCode: number }>(request: Promise<R>): Promise<R | null> {
    try {
      const response = await request;
      if (this.#check(response.errorCode, SESSION_ERRORS) !== "NONE") this.#reset();
      else if (this.#holder !== null) this.#epoch += 1;
      return response;
    } catch (error) {
      if (!(error instanceof ConnectionLostError)) throw error;
      this.#reset();
      this.#world.onStaleMetadata();
      return null;
    }
  }

  /** A paused broker can still execute a fetch long after the client has given it up. */
  #onFetchLost(partitions: readonly number[], sentMs: number): void {
    const { checks, clock } = this.#world;
    const { process } = this.#node;
    checks.coverage["fetch response lost"] += 1;
    const ends = partitions.map((index) => checks.of(index).onFetchLost(sentMs));
    const poll = (runningSinceMs: number): void => {
      const isGone = process === null || this.#node.process !== process;
      if (isGone || clock.nowMs - runningSinceMs > LATE_FETCH_MS) for (const end of ends) end();
      else
        clock.schedule("io", 100, () => poll(process.gate.isClosed ? clock.nowMs : runningSinceMs));
    };
    poll(clock.nowMs);
  }

  #check(errorCode: number, expected: readonly ErrorName[]): ErrorName {
    return this.#checkName(errorName(errorCode), expected);
  }

  #checkName(error: ErrorName, expected: readonly ErrorName[]): ErrorName {
    if (error === "NONE") return error;
    const { result, checks, onStaleMetadata } = this.#world;
    const text = `${this.#options.memberId} gets ${error} from node ${this.#node.id}`;
    result.logEvent(text);
    result.check("unexpected-error", checks.isWaived || expected.includes(error), () => text);
    if (FAILOVER_ERRORS.includes(error)) onStaleMetadata();
    return error;
  }

  async #connect(): Promise<SimClient | null> {
    if (this.#isDisconnected) return null;
    try {
      const connection = await this.#client.connection(this.#node.options.clientPort);
      return connection.isOpen ? connection : null;
    } catch (error) {
      if (!(error instanceof ConnectionLostError)) throw error;
      this.#reset();
      this.#world.onStaleMetadata();
      return null;
    }
  }

  #reset(): void {
    this.#holder = null;
    this.#epoch = INITIAL_EPOCH;
    this.#partitions = [];
  }
}

/** Merges adjacent offsets into batches. A batch whose offsets all have one type lists it once. */
function batchesOf(acknowledgements: readonly Acknowledgement[]) {
  const batches: { firstOffset: number; types: number[] }[] = [];
  for (const { offset, type } of acknowledgements.toSorted((a, b) => a.offset - b.offset)) {
    const last = batches.at(-1);
    const code = ACKNOWLEDGE_TYPES.indexOf(type);
    if (last !== undefined && last.firstOffset + last.types.length === offset)
      last.types.push(code);
    else batches.push({ firstOffset: offset, types: [code] });
  }
  return batches.map(({ firstOffset, types }) => ({
    firstOffset: BigInt(firstOffset),
    lastOffset: BigInt(firstOffset + types.length - 1),
    acknowledgeTypes: new Set(types).size === 1 ? types.slice(0, 1) : types,
  }));
}

/** Lists the acquired offsets. The batches may hold other records too, and lack some of these. */
function acquiredIn({ partitionIndex, records, acquiredRecords }: FetchedPartition): Received[] {
  const digests = new Map(
    splitBatches(records ?? Buffer.alloc(0), [])
      .flatMap(({ bytes }) => (isControl(bytes) ? [] : decodeRecords(bytes)))
      .map(({ offset, digest }) => [offset, digest]),
  );
  return acquiredRecords.flatMap(({ firstOffset, lastOffset, deliveryCount }) =>
    Array.from({ length: lastOffset - firstOffset + 1 }, (_, index) => {
      const offset = firstOffset + index;
      return { partitionIndex, offset, deliveryCount, digest: digests.get(offset) ?? null };
    }),
  );
}

function errorIn(
  response: { readonly errorCode: number } | null,
  partitionError: number | undefined,
): ErrorName | null {
  if (response === null) return null;
  if (response.errorCode !== 0) return errorName(response.errorCode);
  return errorName(must(partitionError, "a response lists each acknowledged partition"));
}

function partitionsIn<P>(
  response: { readonly responses: readonly { readonly partitions: readonly P[] }[] } | null,
): P[] {
  return response?.responses.flatMap(({ partitions }) => partitions) ?? [];
}

function find<P extends { partitionIndex: number }>(partitions: readonly P[], index: number) {
  return partitions.find(({ partitionIndex }) => partitionIndex === index);
}
