import type { Uuid } from "../../base/ids.ts";
import { APIS } from "../../protocol/apis.ts";
import type { ErrorName } from "../../protocol/errors/kafka-error.ts";
import type { ProduceRequest } from "../../protocol/messages/00-produce.ts";
import type { FetchRequest } from "../../protocol/messages/01-fetch.ts";
import type { MetadataResponse } from "../../protocol/messages/03-metadata.ts";
import {
  BATCH_OVERHEAD,
  batchBaseSequence,
  batchExactProducerId,
  batchLastSequence,
  batchProducerEpoch,
} from "../../protocol/records/batch.ts";
import {
  errorResponse,
  type Failure,
  positionalErrorResponse,
  withErrors,
} from "../../protocol/requests/error-response.ts";
import {
  type Layout,
  requestLayout,
  responseLayout,
  type Struct,
} from "../../protocol/requests/layout.ts";
import {
  type Call,
  type CallResult,
  CLOSE_CONNECTION,
  type FetchSessionLookup,
  type ShareRulesLookup,
} from "../call.ts";
import { ACTIONS } from "./actions.ts";
import { withTopicErrors } from "./metadata-errors.ts";
import type { SequencedBatch } from "./rejected-batches.ts";
import {
  actsAs,
  type ErrorRule,
  matchesTarget,
  type RequestConditions,
  type RequestRecord,
  type RequestRule,
  type Sender,
} from "./rules.ts";
import {
  nameOf,
  type Target,
  type TargetName,
  targetsOf,
  withKeys,
  withoutTargets,
} from "../../protocol/requests/targets.ts";
import { failShareRequest, type ShareRequest, type ShareSession } from "./share-requests.ts";

export interface ClientRequestDependencies {
  readonly fetchSessions: FetchSessionLookup;
  readonly topicNameOf: (topicId: Uuid) => string | undefined;
  readonly shareRulesOf: ShareRulesLookup;
}

const SHARE_SESSION_ERRORS: readonly ErrorName[] = [
  "SHARE_SESSION_NOT_FOUND",
  "INVALID_SHARE_SESSION_EPOCH",
  "SHARE_SESSION_LIMIT_REACHED",
  "GROUP_AUTHORIZATION_FAILED",
  "UNSUPPORTED_VERSION",
];

/**
 * The APIs whose top-level error code is reserved for the errors listed here. Kafka reports any other
 * error per topic or partition, and clients do not act on it anywhere else.
 */
const TOP_LEVEL_ERRORS: Readonly<Record<string, readonly ErrorName[]>> = {
  Fetch: [
    "FETCH_SESSION_ID_NOT_FOUND",
    "INVALID_FETCH_SESSION_EPOCH",
    "FETCH_SESSION_TOPIC_ID_ERROR",
  ],
  Metadata: ["REBOOTSTRAP_REQUIRED"],
  ShareFetch: SHARE_SESSION_ERRORS,
  ShareAcknowledge: SHARE_SESSION_ERRORS,
};

/** The errors that Kafka reports per partition in an OffsetFetch response. Any other is one of the group. */
const OFFSET_FETCH_PARTITION_ERRORS: readonly ErrorName[] = [
  "UNSTABLE_OFFSET_COMMIT",
  "TOPIC_AUTHORIZATION_FAILED",
  "UNKNOWN_TOPIC_OR_PARTITION",
  "UNKNOWN_TOPIC_ID",
];

/** The fields in which a client announces how long it is prepared to wait. */
const TIMEOUT_FIELDS: Readonly<Record<string, string>> = {
  Produce: "timeoutMs",
  JoinGroup: "sessionTimeoutMs",
  InitProducerId: "transactionTimeoutMs",
};

/** A decoded request of any API: what it acts on, and how to fail it in whole or in part. */
export class ClientRequest {
  readonly #call: Call;
  readonly #dependencies: ClientRequestDependencies;
  readonly #layout: Layout;
  readonly #targets: readonly Target[];
  readonly #names: readonly TargetName[];
  readonly #topicNames = new Map<Uuid, string | undefined>();
  readonly #share: ShareRequest | null;
  readonly #roles: readonly string[] | undefined;

  /** `session` is that of the request's connection. */
  constructor(call: Call, dependencies: ClientRequestDependencies, session: ShareSession) {
    this.#call = call;
    this.#share = session.read(call);
    this.#roles =
      call.api === APIS.shareGroupHeartbeat ? ["ConsumerGroupHeartbeat"] : this.#share?.roles;
    this.#dependencies = dependencies;
    this.#layout = requestLayout(call.api.request, call.context.apiVersion);
    // An incremental Fetch lists only the partitions that changed, but reads all in its session.
    // The cast is safe because the request was decoded with the schema of its API.
    const fetched = this.#isFetch()
      ? dependencies.fetchSessions.targetsOf(
          call.request as FetchRequest,
          call.context.principal.name,
        )
      : (this.#share?.targets ?? []);
    this.#targets = fetched.length > 0 ? fetched : targetsOf(call.request, this.#layout);
    this.#names = this.#targets.map((target) => this.#nameOf(target));
  }

  /** False for a Produce request with acks=0. */
  get expectsResponse(): boolean {
    return this.#call.api !== APIS.produce || this.#call.request["acks"] !== 0;
  }

  /** Returns the batches of idempotent producers, if this is a Produce request. */
  sequencedBatches(): SequencedBatch[] {
    if (this.#call.api !== APIS.produce) return [];
    // The cast is safe because the request was decoded with the schema of its API.
    const { topicData } = this.#call.request as ProduceRequest;
    return topicData.flatMap(({ name, topicId, partitionData }) => {
      const { topic = "" } = this.#nameOf({ topic: name, topicId });
      return partitionData.flatMap(({ index: partition, records }) => {
        if (records === null || records.length < BATCH_OVERHEAD) return [];
        const producerId = batchExactProducerId(records);
        if (producerId < 0) return [];
        const epoch = batchProducerEpoch(records);
        const baseSequence = batchBaseSequence(records);
        const lastSequence = batchLastSequence(records);
        return [{ topic, partition, producerId, epoch, baseSequence, lastSequence }];
      });
    });
  }

  actsAs(api: string): boolean {
    return actsAs({ api: this.#call.api.name, sender: { roles: this.#roles } }, api);
  }

  matches(conditions: RequestConditions): boolean {
    const { context } = this.#call;
    return (
      (conditions.api === undefined || this.actsAs(conditions.api)) &&
      (conditions.clientId === undefined || conditions.clientId === context.clientId) &&
      this.#names.some((name) => matchesTarget(conditions, name))
    );
  }

  /** Describes the request for the request log. `rule` is the fault that it gets. */
  record(rule: RequestRule | null): RequestRecord {
    const { api, context } = this.#call;
    const topics = new Map<string, number[]>();
    const groups = new Set<string>();
    const transactionalIds = new Set<string>();
    for (const { topic, partition, group, transactionalId } of this.#names) {
      if (group !== undefined) groups.add(group);
      if (transactionalId !== undefined) transactionalIds.add(transactionalId);
      if (topic === undefined) continue;
      if (!topics.has(topic)) topics.set(topic, []);
      if (partition !== undefined) topics.get(topic)?.push(partition);
    }
    return {
      api: api.name,
      apiVersion: context.apiVersion,
      clientId: context.clientId,
      correlationId: context.correlationId,
      topics: Array.from(topics, ([topic, partitions]) => ({ topic, partitions })),
      groups: [...groups],
      transactionalIds: [...transactionalIds],
      fault: rule === null ? null : { id: rule.id, action: rule.action },
      sender: this.#sender(),
    };
  }

  /**
   * Names a target. Each topic id is resolved only once: if its topic is created or deleted while the
   * handler runs, a fault must still select the same targets in the response as in the request.
   */
  #nameOf(target: Target): TargetName {
    return nameOf(target, (topicId) => {
      if (!this.#topicNames.has(topicId))
        this.#topicNames.set(topicId, this.#dependencies.topicNameOf(topicId));
      return this.#topicNames.get(topicId);
    });
  }

  #sender(): Sender {
    const { api, context, request } = this.#call;
    // A producer without transactions fills in that timeout with any value.
    const isIdempotentOnly = api === APIS.initProducerId && request["transactionalId"] === null;
    const timeoutField = isIdempotentOnly ? undefined : TIMEOUT_FIELDS[api.name];
    const { memberId, rebalanceTimeoutMs } = request;
    return {
      memberId: typeof memberId === "string" && memberId !== "" ? memberId : undefined,
      isLeaving: isLeavingGroup(this.#call),
      port: Number(/:(\d+)-\d+$/.exec(context.connectionId)?.[1] ?? 0),
      acks: api === APIS.produce ? Number(request["acks"]) : null,
      isIdempotent: this.sequencedBatches().length > 0 || undefined,
      timeoutMs: timeoutField === undefined ? 0 : Number(request[timeoutField]),
      pollIntervalMs: Number(rebalanceTimeoutMs) > 0 ? Number(rebalanceTimeoutMs) : undefined,
      // The cast is safe because the request was decoded with the schema of its API.
      ...(api === APIS.fetch && fetchConfigOf(request as FetchRequest)),
      ...this.#shareConfig(),
    };
  }

  #shareConfig(): Partial<Sender> {
    const roles = this.#roles;
    if (this.#call.api !== APIS.shareFetch) return roles ? { roles } : {};
    const rules = this.#dependencies.shareRulesOf(String(this.#call.request["groupId"]));
    const isFromStart = rules?.autoOffsetReset === "earliest" || undefined;
    return { timeoutMs: rules?.lockDurationMs ?? 0, isFromStart, roles };
  }

  /**
   * Responds with the rule's error for the targets that meet any of the conditions, and serves the
   * others. The handler, if it runs at all, starts before this method first awaits.
   */
  fail(rule: ErrorRule, failed: readonly RequestConditions[] = [rule]): Promise<CallResult> {
    const isFailed = (target: Target): boolean => {
      const name = this.#nameOf(target);
      return failed.some((conditions) => matchesTarget(conditions, name));
    };
    const failure = this.#failureOf(rule, this.#targets.filter(isFailed));
    if (this.#share !== null && failure.level === "innermost")
      return failShareRequest(this.#call, this.#share, rule, isFailed);
    if (this.#needsServedTopics(failure)) return this.#failServedTopics(failure.error, isFailed);
    return this.#failTargets(rule, failure, isFailed);
  }

  async #failTargets(
    rule: ErrorRule,
    failure: Failure,
    isFailed: (target: Target) => boolean,
  ): Promise<CallResult> {
    const { api, context } = this.#call;
    const layout = responseLayout(api.response, context.apiVersion);
    const isPartial = layout.list !== null && this.#needsHandler(failure);
    let served: CallResult | null = null;
    if (ACTIONS[rule.action].effect === "full")
      served = await this.#call.handle(this.#call.request);
    else if (isPartial) served = await this.#call.handle(this.#remainder(isFailed));

    // As in Kafka, closing the connection is the only way to report an error to acks=0.
    if (!this.expectsResponse) return CLOSE_CONNECTION;
    if (typeof served === "symbol") return served;
    if (served === null || !isPartial) return this.#errorResponse(layout, failure);
    if (this.#isFetch()) {
      this.#dependencies.fetchSessions.resetReportedOffsets(Number(served["sessionId"]));
    }
    // A response does not repeat the request's own keys, such as the group of an OffsetCommit.
    const requestKeys = withKeys({}, this.#call.request, this.#layout);
    return withErrors(withoutTargets(served, layout, isFailed, requestKeys), layout, failure);
  }

  /** Whether this is a Metadata request whose error applies to topics or partitions that it does not name. */
  #needsServedTopics({ error, level }: Failure): boolean {
    if (this.#call.api !== APIS.metadata || level === "outermost") return false;
    const namesNoTopic = this.#names.every(({ topic }) => topic === undefined);
    return namesNoTopic || error === "LEADER_NOT_AVAILABLE";
  }

  async #failServedTopics(
    error: ErrorName,
    isFailed: (target: Target) => boolean,
  ): Promise<CallResult> {
    const served = await this.#call.handle(this.#call.request);
    if (typeof served === "symbol") return served;
    // The cast is safe because this is the result of the Metadata handler.
    return withTopicErrors(served as MetadataResponse, error, ({ name }) =>
      isFailed({ topic: name }),
    );
  }

  #errorResponse(layout: Layout, failure: Failure): Struct {
    const { api, request } = this.#call;
    return positionalErrorResponse(api, request, failure.error) ?? errorResponse(layout, failure);
  }

  #failureOf({ error, topic, partition }: ErrorRule, targets: readonly Target[]): Failure {
    const { api, context } = this.#call;
    const isPerPartition =
      api === APIS.offsetFetch && OFFSET_FETCH_PARTITION_ERRORS.includes(error);
    const isTopLevel =
      TOP_LEVEL_ERRORS[api.name]?.includes(error) ??
      (topic === undefined && partition === undefined && !isPerPartition);
    const level = isTopLevel ? "outermost" : "innermost";
    return { error, targets, level, apiVersion: context.apiVersion };
  }

  /**
   * Whether the response has parts that only the handler can supply: the results of other targets,
   * the session of a Fetch, or the brokers in a Metadata response.
   */
  #needsHandler({ targets, level }: Failure): boolean {
    if (this.#call.api.name in TOP_LEVEL_ERRORS) return level === "innermost";
    return targets.length < this.#targets.length;
  }

  /** The request that the handler serves if the failed targets must have no effect. */
  #remainder(isFailed: (target: Target) => boolean): Struct {
    const { request } = this.#call;
    // The session must keep every partition, and reading has no effect. An error ends the long poll.
    if (this.#isFetch()) return { ...request, maxWaitMs: 0 };
    return withoutTargets(request, this.#layout, isFailed);
  }

  #isFetch(): boolean {
    return this.#call.api === APIS.fetch;
  }
}

function fetchConfigOf({ topics, maxBytes, isolationLevel }: FetchRequest): Partial<Sender> {
  let bytes = 0;
  for (const { partitions } of topics)
    for (const { partitionMaxBytes } of partitions) bytes = Math.max(bytes, partitionMaxBytes);
  const isFromStart =
    topics.length > 0 &&
    topics.every(({ partitions }) => partitions.every(({ fetchOffset }) => fetchOffset === 0));
  return {
    fetchBytes: Math.min(bytes, maxBytes),
    isReadCommitted: isolationLevel === 1,
    isFromStart: isFromStart || undefined,
  };
}

/** Returns true for the heartbeat with which a member leaves its group (KIP-848), and undefined for any other request. */
function isLeavingGroup({ api, request }: Call): true | undefined {
  const isHeartbeat = api === APIS.consumerGroupHeartbeat || api === APIS.shareGroupHeartbeat;
  return (isHeartbeat && Number(request["memberEpoch"]) < 0) || undefined;
}
