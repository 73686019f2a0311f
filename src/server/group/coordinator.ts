import type { Clock } from "../../base/clock.ts";
import type { Uuid } from "../../base/ids.ts";
import type { Logger } from "../../base/logger.ts";
import type { Offload } from "../../base/offload.ts";
import { type Random, randomHyphenatedUuid } from "../../base/random.ts";
import { mapInSlices } from "../../base/time-slice.ts";
import {
  errorCode,
  errorMessage,
  type ErrorName,
  KafkaError,
} from "../../protocol/errors/kafka-error.ts";
import type { JoinGroupRequest, JoinGroupResponse } from "../../protocol/messages/11-join-group.ts";
import type { HeartbeatRequest, HeartbeatResponse } from "../../protocol/messages/12-heartbeat.ts";
import type { SyncGroupRequest, SyncGroupResponse } from "../../protocol/messages/14-sync-group.ts";
import type { ConsumerGroupHeartbeatRequest } from "../../protocol/messages/68-consumer-group-heartbeat.ts";
import type { ShareGroupHeartbeatRequest } from "../../protocol/messages/76-share-group-heartbeat.ts";
import { clientErrorName } from "../coordinator/errors.ts";
import type { CoordinatorLog } from "../coordinator/log.ts";
import { GROUP_VERSION_FEATURE, type MetadataImage } from "../metadata/image.ts";
import { shareVersionOf } from "../metadata/image-queries.ts";
import { GROUP_METADATA_TOPIC } from "../../protocol/topic-names.ts";
import type { TransactionMarker, VerifyWrite } from "../transaction/contract.ts";
import { type ConsumerGroupDescription, describeConsumerGroup } from "./consumer/describe.ts";
import { validateHeartbeat } from "./consumer/heartbeat-validation.ts";
import { RegexResolver } from "./regex-resolver.ts";
import type {
  Caller,
  CommitCommand,
  ConsumerHeartbeatResult,
  GroupCommand,
  GroupResponses,
  LeaveCommand,
  LeaveResult,
  OffsetQuery,
  ShareHeartbeatResult,
  StateOutcome,
  TopicOffsets,
  TopicPartition,
  TransactionalCommitCommand,
} from "./shard/commands.ts";
import { GroupCore } from "./core.ts";
import {
  describeGroup,
  type GroupDescription,
  type GroupFilter,
  type GroupListing,
  type GroupProgress,
  listGroups,
  listProgress,
} from "./listing.ts";
import type { GroupRecord } from "./shard/records.ts";
import type { GroupsState } from "./shard/state.ts";
import { type GroupOptions, joinError, syncError } from "./shard/command-context.ts";
import { findOffsets } from "./offsets.ts";
import { coordinatorPartition } from "../../protocol/partition-for-key.ts";
import { CoordinatorRuntime } from "../coordinator/runtime.ts";
import type { ShardOptions } from "../coordinator/shard.ts";
import { TopicCatalog } from "./shard/topic-catalog.ts";
import { NO_PARTITIONS, type PartitionKey } from "./shard/partition-keys.ts";
import type { StateOperation } from "./shard/share-group.ts";
import { describeShareGroup, type ShareGroupDescription } from "./share/describe.ts";
import { validateShareHeartbeat } from "./share/heartbeat.ts";
import { runStateOperation, type StateEffectDependencies } from "./share-state-effects.ts";

export interface GroupCoordinatorDependencies {
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly offload: Offload;
  /** Returns the partition count of __consumer_offsets, or null if the topic does not exist yet. */
  readonly partitionCount: () => number | null;
  readonly image: () => MetadataImage;
  readonly sharePersister: StateEffectDependencies["sharePersister"];
}

export type GroupCoordinatorOptions = GroupOptions & ShardOptions;

/** The arguments of an offset commit. */
export type CommitRequest = Omit<CommitCommand, "kind">;

/** The arguments of a transactional offset commit. */
export interface TransactionalCommitRequest extends Omit<TransactionalCommitCommand, "kind"> {
  readonly transactionalId: string;
}

/** The result of a group coordinator call: a value, or a Kafka error name. */
export type GroupResult<T> =
  | { readonly error: null; readonly value: T }
  | { readonly error: ErrorName; readonly message?: string };

/** Error messages quote a client's ids, which can each fill a protocol string on their own. */
const MAX_MESSAGE_LENGTH = 2_000;

const CONSUMER_PROTOCOL_DISABLED = {
  error: "UNSUPPORTED_VERSION",
  message:
    "The consumer group protocol is disabled. It needs the feature group.version=1, and consumer in group.coordinator.rebalance.protocols.",
} as const;

const SHARE_GROUPS_DISABLED = {
  error: "UNSUPPORTED_VERSION",
  message: "Share groups are disabled. They need the feature share.version=1 or higher.",
} as const;

/** The errors with which a shard reports that it cannot run commands now. */
const SHARD_UNAVAILABLE: ReadonlySet<ErrorName> = new Set([
  "NOT_COORDINATOR",
  "COORDINATOR_NOT_AVAILABLE",
  "COORDINATOR_LOAD_IN_PROGRESS",
]);

/**
 * This broker's group coordinator. It manages the groups that hash to the __consumer_offsets
 * partitions that this broker leads. Failures are returned as the error codes that Kafka 4 uses.
 * Only `completeTransaction` throws them.
 */
export class GroupCoordinator {
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #options: GroupCoordinatorOptions;
  readonly #partitionCount: () => number | null;
  readonly #image: () => MetadataImage;
  readonly #regexes: RegexResolver;
  readonly #runtime: CoordinatorRuntime<
    GroupsState,
    GroupCommand,
    GroupRecord,
    GroupResponses,
    StateOperation
  >;

  constructor(dependencies: GroupCoordinatorDependencies, options: GroupCoordinatorOptions) {
    this.#clock = dependencies.clock;
    this.#random = dependencies.random;
    this.#partitionCount = dependencies.partitionCount;
    this.#options = options;
    this.#image = dependencies.image;
    this.#regexes = new RegexResolver({
      ...dependencies,
      store: (command) => this.#submit(command.groupId, command),
    });
    const logger = dependencies.logger.child({ component: "group-coordinator" });
    this.#runtime = new CoordinatorRuntime(
      {
        ...dependencies,
        logger,
        runEffect: (operation, origin) =>
          void runStateOperation({ ...dependencies, logger }, operation, origin),
      },
      new GroupCore(options, new TopicCatalog(dependencies.image)),
      options,
    );
  }

  /**
   * Called when this broker becomes the leader of a __consumer_offsets partition. Loads the
   * partition's groups.
   */
  onLeadership(partitionIndex: number, leaderEpoch: number, log: CoordinatorLog): void {
    this.#runtime.onLeadership(partitionIndex, leaderEpoch, log);
  }

  /**
   * Called when this broker stops leading a __consumer_offsets partition. Unloads its groups.
   * Idempotent.
   */
  onResignation(partitionIndex: number): void {
    this.#runtime.onResignation(partitionIndex);
  }

  /** Removes the offsets that any group has committed for the deleted topics, and their share partitions. */
  onTopicsDeleted(deleted: readonly { readonly name: string; readonly topicId: Uuid }[]): void {
    if (deleted.length === 0) return;
    const topics = new Map(deleted.map(({ name, topicId }) => [name, topicId]));
    this.#runtime.broadcast({ kind: "deleteTopics", topics, round: null });
  }

  /**
   * Returns the __consumer_offsets partition that stores the group, or null if the topic does not
   * exist yet.
   */
  partitionFor(groupId: string): number | null {
    const count = this.#partitionCount();
    return count === null ? null : coordinatorPartition(groupId, count);
  }

  /** Handles JoinGroup. The response is delayed until the join phase of the rebalance completes. */
  async joinGroup(request: JoinGroupRequest, caller: Caller): Promise<JoinGroupResponse> {
    if (request.groupId === "") return joinError(request.memberId, "INVALID_GROUP_ID");
    const { minSessionTimeoutMs, maxSessionTimeoutMs } = this.#options;
    const { sessionTimeoutMs } = request;
    if (sessionTimeoutMs < minSessionTimeoutMs || sessionTimeoutMs > maxSessionTimeoutMs) {
      return joinError(request.memberId, "INVALID_SESSION_TIMEOUT");
    }
    const result = await this.#submit(request.groupId, {
      kind: "join",
      request,
      caller,
      memberIdSuffix: randomHyphenatedUuid(this.#random),
    });
    return result.error === null ? result.value : joinError("", result.error);
  }

  /**
   * Handles SyncGroup. The response is delayed until the leader's assignment has arrived and is
   * committed.
   */
  async syncGroup(request: SyncGroupRequest): Promise<SyncGroupResponse> {
    if (request.groupId === "") return syncError("INVALID_GROUP_ID");
    const result = await this.#submit(request.groupId, {
      kind: "sync",
      request,
    });
    if (result.error === null) return result.value;
    // Clients treat COORDINATOR_LOAD_IN_PROGRESS as fatal here. They would have to rejoin anyway.
    const isLoading = result.error === "COORDINATOR_LOAD_IN_PROGRESS";
    return syncError(isLoading ? "REBALANCE_IN_PROGRESS" : result.error);
  }

  async heartbeat(request: HeartbeatRequest): Promise<HeartbeatResponse> {
    if (request.groupId === "") return heartbeatError("INVALID_GROUP_ID");
    const result = await this.#submit(request.groupId, {
      kind: "heartbeat",
      request,
    });
    if (result.error === null) return result.value;
    // As in Kafka: clients treat COORDINATOR_LOAD_IN_PROGRESS as fatal here, and sessions start
    // only after loading.
    const isLoading = result.error === "COORDINATOR_LOAD_IN_PROGRESS";
    return heartbeatError(isLoading ? "NONE" : result.error);
  }

  /**
   * Handles ConsumerGroupHeartbeat. A regular expression is resolved in the background, to the topics
   * for which `mayDescribe` holds, and a later heartbeat delivers their partitions.
   */
  async consumerGroupHeartbeat(
    request: ConsumerGroupHeartbeatRequest,
    caller: Caller,
    mayDescribe: (topic: string) => boolean,
  ): Promise<GroupResult<ConsumerHeartbeatResult["response"]>> {
    if (!this.#servesConsumerProtocol()) return CONSUMER_PROTOCOL_DISABLED;
    const { groupId, memberEpoch, subscribedTopicRegex } = request;
    try {
      validateHeartbeat(request, caller.apiVersion, this.#options.consumer.assignors);
      if (subscribedTopicRegex && memberEpoch >= 0) this.#regexes.validate(subscribedTopicRegex);
    } catch (error) {
      return failureOf(error);
    }
    // A coordinator that is cut off from the cluster must not keep confirming an assignment: its
    // successor expels the member and gives the partitions to another (rule `leader-lease`).
    if (memberEpoch > 0 && !this.#holdsLease(groupId)) return { error: "NOT_COORDINATOR" };
    const memberId = request.memberId || randomHyphenatedUuid(this.#random);
    const result = await this.#submit(groupId, {
      kind: "consumerHeartbeat",
      request: { ...request, memberId },
      caller,
    });
    if (result.error !== null) return result;
    const { response, regexToResolve } = result.value;
    if (regexToResolve !== null) this.#regexes.resolve(groupId, regexToResolve, mayDescribe);
    return { error: null, value: response };
  }

  /** Handles ShareGroupHeartbeat. A partition is assigned once the share coordinator has its state. */
  async shareGroupHeartbeat(
    request: ShareGroupHeartbeatRequest,
    caller: Caller,
  ): Promise<GroupResult<ShareHeartbeatResult>> {
    if (!this.#servesShareGroups()) return SHARE_GROUPS_DISABLED;
    try {
      validateShareHeartbeat(request);
    } catch (error) {
      return failureOf(error);
    }
    return await this.#submit(request.groupId, { kind: "shareHeartbeat", request, caller });
  }

  /** Handles LeaveGroup. Returns one result per member, in order. */
  leaveGroup(
    groupId: string,
    members: LeaveCommand["members"],
  ): Promise<GroupResult<readonly LeaveResult[]>> {
    if (groupId === "") return Promise.resolve({ error: "INVALID_GROUP_ID" });
    return this.#submit(groupId, { kind: "leave", groupId, members });
  }

  /**
   * Handles OffsetCommit. Resolves with one error code per offset, in order, once the records are
   * committed (invariant `acked-commit-survives`). As in Kafka, the empty group id is valid here
   * and in `fetchOffsets`, because old simple consumers use it.
   */
  commitOffsets(request: CommitRequest): Promise<GroupResult<readonly number[]>> {
    return this.#submit(request.groupId, { kind: "commit", ...request });
  }

  /**
   * Handles TxnOffsetCommit. Resolves with one error code per offset, in order, once the records are
   * committed. The offsets take effect when `completeTransaction` commits them.
   */
  async commitTransactionalOffsets(
    request: TransactionalCommitRequest,
    verifyWrite: VerifyWrite,
  ): Promise<GroupResult<readonly number[]>> {
    const { groupId, transactionalId, producerId, producerEpoch } = request;
    if (groupId === "") return { error: "INVALID_GROUP_ID" };
    const partitionIndex = this.partitionFor(groupId);
    if (partitionIndex === null) return { error: "NOT_COORDINATOR" };
    try {
      const guard = await verifyWrite({
        transactionalId,
        producerId,
        producerEpoch,
        topic: GROUP_METADATA_TOPIC,
        partitionIndex,
        addsPartition: request.apiVersion >= 5,
      });
      guard();
    } catch (error) {
      return { error: clientErrorName(error) };
    }
    // Verification can be disabled, and no marker would ever end a transaction without a producer.
    if (producerId < 0) return { error: "INVALID_PRODUCER_ID_MAPPING" };
    return this.#submit(groupId, { kind: "transactionalCommit", ...request });
  }

  /**
   * Appends a transaction marker to a partition of __consumer_offsets, and applies or discards the
   * producer's pending offsets. Resolves when the marker is committed. Rejects with a KafkaError for
   * WriteTxnMarkers: NOT_LEADER_OR_FOLLOWER, which the sender retries, if the shard is not ready.
   */
  async completeTransaction(partitionIndex: number, marker: TransactionMarker): Promise<void> {
    try {
      await this.#runtime.submit(partitionIndex, { kind: "completeTransaction", marker });
    } catch (error) {
      if (!(error instanceof KafkaError) || !SHARD_UNAVAILABLE.has(error.errorName)) throw error;
      throw new KafkaError("NOT_LEADER_OR_FOLLOWER", error.message, { cause: error });
    }
  }

  /**
   * Handles OffsetFetch. With `requireStable`, the response includes commits that are in flight and
   * waits for them, and withholds offsets that an open transaction may change. A broker that cannot
   * confirm that it is still the coordinator returns NOT_COORDINATOR, since its offsets may be stale.
   */
  async fetchOffsets(
    query: OffsetQuery,
    requireStable: boolean,
  ): Promise<GroupResult<readonly TopicOffsets[]>> {
    const { groupId } = query;
    const result = requireStable
      ? await this.#submitConfirmed(groupId, { kind: "fetch", query })
      : await this.#read(groupId, (state) => findOffsets(state, query, "committed"));
    // Consumers older than 3.9 handle NOT_COORDINATOR here by rediscovering the coordinator.
    return result.error === "COORDINATOR_NOT_AVAILABLE" ? { error: "NOT_COORDINATOR" } : result;
  }

  /** Handles ListGroups: lists the groups on this coordinator that match the filter. */
  async listGroups(filter: GroupFilter): Promise<GroupResult<readonly GroupListing[]>> {
    try {
      const found = await this.#runtime.readAll((state) => listGroups(state, filter));
      return { error: null, value: found.flat() };
    } catch (error) {
      return { error: clientErrorName(error) };
    }
  }

  /** Lists the groups that this broker is certain to coordinate, with their committed offsets. */
  async listProgress(): Promise<readonly GroupProgress[]> {
    return (await this.#runtime.readCurrent(listProgress)).flat();
  }

  /**
   * Handles DescribeGroups using the committed state. Returns one result per group, in order, with
   * null for a group that does not exist. As in Kafka, the empty group id is valid.
   */
  describeGroups(
    groupIds: readonly string[],
  ): Promise<readonly GroupResult<GroupDescription | null>[]> {
    return mapInSlices(this.#clock, groupIds, (groupId) =>
      this.#read(groupId, (state) => describeGroup(state, groupId)),
    );
  }

  /** Handles ConsumerGroupDescribe using the committed state. Returns one result per group, in order. */
  describeConsumerGroups(
    groupIds: readonly string[],
  ): Promise<readonly GroupResult<ConsumerGroupDescription>[]> {
    const { assignors } = this.#options.consumer;
    return mapInSlices(this.#clock, groupIds, async (groupId) => {
      if (!this.#servesConsumerProtocol()) return CONSUMER_PROTOCOL_DISABLED;
      if (groupId === "") return { error: "INVALID_GROUP_ID" };
      return await this.#read(groupId, (state) =>
        describeConsumerGroup(state, groupId, this.#image(), assignors),
      );
    });
  }

  /** Handles ShareGroupDescribe using the committed state. Returns one result per group, in order. */
  describeShareGroups(
    groupIds: readonly string[],
  ): Promise<readonly GroupResult<ShareGroupDescription>[]> {
    return mapInSlices(
      this.#clock,
      groupIds,
      async (groupId) =>
        this.#checkShareRequest(groupId) ??
        (await this.#read(groupId, (state) => describeShareGroup(state, groupId, this.#image()))),
    );
  }

  /** Returns the initialized partitions of a share group. Any other group id has none. */
  sharePartitions(groupId: string): Promise<GroupResult<ReadonlySet<PartitionKey>>> {
    return this.#read(
      groupId,
      ({ shareGroups }) =>
        shareGroups.getCommitted(groupId)?.statePartitions.getCommitted().initialized ??
        NO_PARTITIONS,
    );
  }

  /** Handles AlterShareGroupOffsets. The outcome lacks the partitions of topics that no longer exist. */
  async alterShareOffsets(
    groupId: string,
    startOffsets: ReadonlyMap<PartitionKey, number>,
  ): Promise<GroupResult<StateOutcome>> {
    const command = { kind: "alterShareOffsets", groupId, startOffsets } as const;
    return this.#checkShareRequest(groupId) ?? (await this.#submitConfirmed(groupId, command));
  }

  /** Handles DeleteShareGroupOffsets. The outcome lacks the topics for which the group has no state. */
  async deleteShareOffsets(
    groupId: string,
    topicNames: ReadonlySet<string>,
  ): Promise<GroupResult<StateOutcome>> {
    const command = { kind: "deleteShareOffsets", groupId, topicNames } as const;
    return this.#checkShareRequest(groupId) ?? (await this.#submitConfirmed(groupId, command));
  }

  /**
   * Deletes an empty group and its offsets, in several batches if the tombstones exceed about 512
   * KiB. Fails with GROUP_ID_NOT_FOUND or NON_EMPTY_GROUP, or with the share coordinator's error if
   * the state of a share group could not be deleted.
   */
  async deleteGroup(groupId: string): Promise<GroupResult<true>> {
    for (;;) {
      const result = await this.#submitConfirmed(groupId, { kind: "deleteGroup", groupId });
      if (result.error !== null) return result;
      if (result.value === true) return { error: null, value: true };
      if (result.value === false) continue;
      for (const error of result.value.values())
        if (error !== null) return { error: error.errorName };
    }
  }

  /**
   * Handles OffsetDelete. Returns one error code per partition, in order, with
   * GROUP_SUBSCRIBED_TO_TOPIC for topics that the group still consumes. The whole request fails
   * with GROUP_ID_NOT_FOUND, or with NON_EMPTY_GROUP if the group has members that are not
   * consumers.
   */
  deleteOffsets(
    groupId: string,
    partitions: readonly TopicPartition[],
  ): Promise<GroupResult<readonly number[]>> {
    if (groupId === "") return Promise.resolve({ error: "INVALID_GROUP_ID" });
    return this.#submitConfirmed(groupId, { kind: "deleteOffsets", groupId, partitions });
  }

  /** Closes the coordinator, failing all waiting requests with NOT_COORDINATOR. Idempotent. */
  close(): Promise<void> {
    this.#regexes.close();
    return this.#runtime.close();
  }

  /** The feature stays at level 0 while a node runs a version that cannot load consumer groups. */
  #servesConsumerProtocol(): boolean {
    const level = this.#image().features.get(GROUP_VERSION_FEATURE) ?? 0;
    return level >= 1 && this.#options.consumer.isEnabled;
  }

  #servesShareGroups(): boolean {
    return shareVersionOf(this.#image()) >= 1;
  }

  #checkShareRequest(groupId: string): GroupResult<never> | null {
    if (!this.#servesShareGroups()) return SHARE_GROUPS_DISABLED;
    return groupId === "" ? { error: "INVALID_GROUP_ID" } : null;
  }

  #holdsLease(groupId: string): boolean {
    const partitionIndex = this.partitionFor(groupId);
    return partitionIndex !== null && this.#runtime.mayAck(partitionIndex);
  }

  async #submit<Kind extends keyof GroupResponses>(
    groupId: string,
    command: GroupCommand & { readonly kind: Kind },
  ): Promise<GroupResult<GroupResponses[Kind]>> {
    const partitionIndex = this.partitionFor(groupId);
    if (partitionIndex === null) return { error: "NOT_COORDINATOR" };
    try {
      return { error: null, value: await this.#runtime.submit<Kind>(partitionIndex, command) };
    } catch (error) {
      return failureOf(error);
    }
  }

  #read<T>(groupId: string, query: (state: GroupsState) => T): Promise<GroupResult<T>> {
    return this.#linearize(groupId, (partitionIndex) => this.#runtime.read(partitionIndex, query));
  }

  /** Like `#submit`, for a command whose response must be current even if it writes nothing. */
  #submitConfirmed<Kind extends keyof GroupResponses>(
    groupId: string,
    command: GroupCommand & { readonly kind: Kind },
  ): Promise<GroupResult<GroupResponses[Kind]>> {
    return this.#linearize(groupId, (index) => this.#runtime.submit<Kind>(index, command));
  }

  async #linearize<T>(
    groupId: string,
    operation: (partitionIndex: number) => T | Promise<T>,
  ): Promise<GroupResult<T>> {
    const partitionIndex = this.partitionFor(groupId);
    if (partitionIndex === null) return { error: "NOT_COORDINATOR" };
    // An error such as GROUP_ID_NOT_FOUND can be as stale as a value, so it is confirmed too.
    const attempt = async (): Promise<GroupResult<T>> => {
      try {
        return { error: null, value: await operation(partitionIndex) };
      } catch (error) {
        return failureOf(error);
      }
    };
    return await this.#runtime.linearize(partitionIndex, attempt).catch(failureOf);
  }
}

/** Converts a KafkaError to a result, with its message if that explains a rejected request. */
function failureOf(caught: unknown): GroupResult<never> {
  const error = clientErrorName(caught);
  const isRejection =
    caught instanceof KafkaError && caught.errorName === error && !SHARD_UNAVAILABLE.has(error);
  return isRejection && caught.message !== errorMessage(error)
    ? { error, message: caught.message.slice(0, MAX_MESSAGE_LENGTH) }
    : { error };
}

function heartbeatError(error: ErrorName): HeartbeatResponse {
  return { throttleTimeMs: 0, errorCode: errorCode(error) };
}
