import type { Offload } from "../../../../../src/base/offload.ts";
import { SILENT_LOGGER } from "../../../../../src/base/logger.ts";
import { ZERO_UUID } from "../../../../../src/base/ids.ts";
import type { WideInt64 } from "../../../../../src/base/int64.ts";
import { SeededRandom } from "../../../../../src/base/random.ts";
import {
  type ErrorName,
  errorName,
  KafkaError,
} from "../../../../../src/protocol/errors/kafka-error.ts";
import { decompressSync } from "../../../../../src/protocol/records/compression.ts";
import type { JoinGroupRequest } from "../../../../../src/protocol/messages/11-join-group.ts";
import type { JoinGroupResponse } from "../../../../../src/protocol/messages/11-join-group.ts";
import type { HeartbeatResponse } from "../../../../../src/protocol/messages/12-heartbeat.ts";
import type { SyncGroupResponse } from "../../../../../src/protocol/messages/14-sync-group.ts";
import type { LeavingMember } from "../../../../../src/server/group/shard/commands.ts";
import {
  type CommitRequest,
  GroupCoordinator,
  type GroupCoordinatorOptions,
  type TransactionalCommitRequest,
} from "../../../../../src/server/group/coordinator.ts";
import { EMPTY_IMAGE, type MetadataImage } from "../../../../../src/server/metadata/image.ts";
import type {
  TransactionMarker,
  VerifyWrite,
} from "../../../../../src/server/transaction/contract.ts";
import { MemoryLog } from "./memory-log.ts";
import { ManualClock } from "../../../../support/manual-clock.ts";
import { ALL_OFF } from "../../../../../src/server/config/switches.ts";
import { FakePersister } from "../../group/support/fake-persister.ts";

const CONSUMER_TIMING = {
  "heartbeat.interval.ms": 5_000,
  "session.timeout.ms": 45_000,
  "assignment.interval.ms": 0,
};

export const OPTIONS: GroupCoordinatorOptions = {
  minSessionTimeoutMs: 6_000,
  maxSessionTimeoutMs: 1_800_000,
  maxSize: 2 ** 31 - 1,
  initialRebalanceDelayMs: 3_000,
  offsetMetadataMaxBytes: 4_096,
  offsetsRetentionMs: 7 * 24 * 3_600_000,
  offsetsRetentionCheckIntervalMs: 600_000,
  maxBatchBytes: 1_000_000,
  compression: "none",
  writeTimeoutMs: 5_000,
  consumer: {
    isEnabled: true,
    switches: ALL_OFF,
    assignors: ["uniform", "range"],
    maxSize: 2 ** 31 - 1,
    allowsUpgrade: true,
    allowsDowngrade: true,
    regexRefreshIntervalMs: 600_000,
    timingMs: (name) => CONSUMER_TIMING[name],
  },
  share: {
    maxSize: 200,
    initializeRetryIntervalMs: 30_000,
    configOf: () => ({
      assignmentIntervalMs: 0,
      heartbeatIntervalMs: 5_000,
      sessionTimeoutMs: 45_000,
      deliveryCountLimit: 5,
      maxRecordLocks: 2_000,
      lockDurationMs: 30_000,
      autoOffsetReset: "latest",
      isReadCommitted: false,
      allowsRenew: true,
      deadLetterTopic: null,
      copiesDeadLetters: false,
    }),
  },
};

/**
 * Decompresses inline. The coordinator compresses its batches synchronously and never offloads
 * that.
 */
export const OFFLOAD: Offload = {
  decompress: (type, bytes, maxBytes) => Promise.resolve(decompressSync(type, bytes, maxBytes)),
  compress: () => Promise.reject(new Error("the coordinator must compress its batches itself")),
};

/** The state of a promise, which a test can inspect without awaiting it. */
export interface Watched<T> {
  value: T | undefined;
  isSettled: boolean;
}

export function watch<T>(promise: Promise<T>): Watched<T> {
  const watched: Watched<T> = { value: undefined, isSettled: false };
  void promise.then((value) => {
    watched.value = value;
    watched.isSettled = true;
  });
  return watched;
}

export interface JoinOptions {
  readonly memberId?: string;
  readonly groupInstanceId?: string | null;
  readonly groupId?: string;
  readonly version?: number;
  readonly clientId?: string;
  readonly sessionTimeoutMs?: number;
  readonly rebalanceTimeoutMs?: number;
  readonly protocolType?: string;
  readonly protocols?: JoinGroupRequest["protocols"];
}

interface HeartbeatOptions {
  readonly groupInstanceId?: string;
  readonly groupId?: string;
}

export const RANGE = [{ name: "range", metadata: Buffer.from("range metadata") }];

export interface Member {
  readonly memberId: string;
  readonly generationId: number;
}

/** A test fixture: one group coordinator on one in-memory partition, with a manual clock. */
export class GroupWorld {
  readonly clock = new ManualClock({ polls: "manual" });
  readonly log: MemoryLog;
  readonly coordinator: GroupCoordinator;
  readonly persister = new FakePersister();
  partitionCount: number | null = 1;
  image: MetadataImage = EMPTY_IMAGE;
  /** Verifies transactional commits. By default it accepts all of them. */
  verifyWrite: VerifyWrite = () => Promise.resolve(() => {});

  constructor(options: Partial<GroupCoordinatorOptions> = {}, log = new MemoryLog(), seed = 1) {
    this.log = log;
    this.coordinator = new GroupCoordinator(
      {
        clock: this.clock,
        random: new SeededRandom(seed),
        logger: SILENT_LOGGER,
        offload: OFFLOAD,
        partitionCount: () => this.partitionCount,
        image: () => this.image,
        sharePersister: this.persister,
      },
      { ...OPTIONS, ...options },
    );
  }

  /** Creates a fixture whose coordinator has finished loading. */
  static async open(
    options: Partial<GroupCoordinatorOptions> = {},
    log?: MemoryLog,
    seed?: number,
  ): Promise<GroupWorld> {
    const world = new GroupWorld(options, log, seed);
    world.coordinator.onLeadership(0, world.log.leaderEpoch, world.log);
    await world.clock.runUntilIdle();
    return world;
  }

  /**
   * Simulates a failover. Returns a new coordinator that has only the committed part of the log.
   */
  async failOver(options: Partial<GroupCoordinatorOptions> = {}): Promise<GroupWorld> {
    this.coordinator.onResignation(0);
    await this.clock.runUntilIdle();
    this.log.truncateToHighWatermark();
    this.log.leaderEpoch += 1;
    return GroupWorld.open(options, this.log, 2);
  }

  join(options: JoinOptions = {}): Watched<JoinGroupResponse> {
    return watch(
      this.coordinator.joinGroup(
        {
          groupId: options.groupId ?? "group",
          sessionTimeoutMs: options.sessionTimeoutMs ?? 10_000,
          rebalanceTimeoutMs: options.rebalanceTimeoutMs ?? 60_000,
          memberId: options.memberId ?? "",
          groupInstanceId: options.groupInstanceId ?? null,
          protocolType: options.protocolType ?? "consumer",
          protocols: options.protocols ?? RANGE,
          reason: null,
        },
        {
          apiVersion: options.version ?? 9,
          clientId: options.clientId ?? "client",
          clientHost: "/10.0.0.7",
        },
      ),
    );
  }

  sync(
    member: Member,
    assignments: Readonly<Record<string, string>> = {},
    options: {
      readonly groupId?: string;
      readonly groupInstanceId?: string;
      readonly protocolType?: string;
      readonly protocolName?: string;
    } = {},
  ): Watched<SyncGroupResponse> {
    return watch(
      this.coordinator.syncGroup({
        groupId: options.groupId ?? "group",
        generationId: member.generationId,
        memberId: member.memberId,
        groupInstanceId: options.groupInstanceId ?? null,
        protocolType: options.protocolType ?? null,
        protocolName: options.protocolName ?? null,
        assignments: Object.entries(assignments).map(([memberId, assignment]) => ({
          memberId,
          assignment: Buffer.from(assignment),
        })),
      }),
    );
  }

  startHeartbeat(member: Member, options: HeartbeatOptions = {}): Watched<HeartbeatResponse> {
    return watch(
      this.coordinator.heartbeat({
        groupId: options.groupId ?? "group",
        generationId: member.generationId,
        memberId: member.memberId,
        groupInstanceId: options.groupInstanceId ?? null,
      }),
    );
  }

  async heartbeat(member: Member, options: HeartbeatOptions = {}): Promise<ErrorName> {
    const response = this.startHeartbeat(member, options);
    await this.clock.runUntilIdle();
    return errorName(response.value!.errorCode);
  }

  async leave(...members: (Partial<LeavingMember> & { memberId: string })[]): Promise<ErrorName[]> {
    const result = watch(
      this.coordinator.leaveGroup(
        "group",
        members.map((member) => ({ groupInstanceId: null, reason: null, ...member })),
      ),
    );
    await this.clock.runUntilIdle();
    const { value } = result;
    if (value!.error !== null) return [value!.error];
    return value!.value.map((result) => errorName(result.errorCode));
  }

  /** Starts committing `offset` for partition 0 of "topic", unless `request` overrides that. */
  startCommit(offset: WideInt64, request: Partial<CommitRequest> = {}) {
    return watch(
      this.coordinator.commitOffsets({
        apiVersion: 9,
        groupId: "group",
        generationId: -1,
        memberId: "",
        groupInstanceId: null,
        retentionMs: null,
        offsets: [offsetOf("topic", 0, offset)],
        ...request,
      }),
    );
  }

  async commit(offset: WideInt64, request: Partial<CommitRequest> = {}): Promise<ErrorName[]> {
    const result = this.startCommit(offset, request);
    await this.clock.runUntilIdle();
    const { value } = result;
    if (value!.error !== null) return [value!.error];
    return value!.value.map((code) => errorName(code));
  }

  /** Like `commit`, but inside the transaction of producer 1, unless `request` names another. */
  async commitInTransaction(
    offset: WideInt64,
    request: Partial<TransactionalCommitRequest> = {},
  ): Promise<ErrorName[]> {
    const result = this.coordinator.commitTransactionalOffsets(
      {
        apiVersion: 4,
        transactionalId: "app",
        producerId: 1,
        producerEpoch: 0,
        groupId: "group",
        generationId: -1,
        memberId: "",
        groupInstanceId: null,
        offsets: [offsetOf("topic", 0, offset)],
        ...request,
      },
      this.verifyWrite,
    );
    await this.clock.runUntilIdle();
    const codes = await result;
    return codes.error === null ? codes.value.map((code) => errorName(code)) : [codes.error];
  }

  /** Writes a marker for producer 1, unless `marker` names another. */
  async endTransaction(
    outcome: "commit" | "abort",
    marker: Partial<TransactionMarker> = {},
  ): Promise<Watched<ErrorName>> {
    const completed = this.coordinator.completeTransaction(0, {
      producerId: 1,
      producerEpoch: 0,
      coordinatorEpoch: 0,
      isCommit: outcome === "commit",
      transactionVersion: 0,
      ...marker,
    });
    const result = watch(completed.then((): ErrorName => "NONE", kafkaErrorName));
    await this.clock.runUntilIdle();
    return result;
  }

  /**
   * Returns the committed offset of partition 0 of "topic", or -1. Throws an Error whose message is
   * the Kafka error name.
   */
  async fetch(groupId = "group", requireStable = false): Promise<WideInt64> {
    const result = watch(
      this.coordinator.fetchOffsets(
        { groupId, topics: [{ topic: "topic", topicId: ZERO_UUID, partitionIndexes: [0] }] },
        requireStable,
      ),
    );
    await this.clock.runUntilIdle();
    const { value } = result;
    if (value!.error !== null) throw new Error(value!.error);
    const { isUnstable, offset } = value!.value[0]!.partitions[0]!;
    if (isUnstable) throw new Error("UNSTABLE_OFFSET_COMMIT");
    return offset;
  }

  /** Returns all the group's committed offsets, formatted as "topic-0=5". */
  async fetchAll(groupId = "group"): Promise<string[]> {
    const result = watch(this.coordinator.fetchOffsets({ groupId, topics: null }, false));
    await this.clock.runUntilIdle();
    const { value } = result;
    if (value!.error !== null) throw new Error(value!.error);
    return value!.value
      .flatMap(({ topic, partitions }) =>
        partitions.map(({ partitionIndex, offset }) => `${topic}-${partitionIndex}=${offset}`),
      )
      .sort();
  }

  /** Obtains a member id and joins with it. The result settles when the join phase completes. */
  async startMember(options: JoinOptions = {}): Promise<Watched<JoinGroupResponse>> {
    const first = this.join(options);
    await this.clock.runUntilIdle();
    return this.join({ ...options, memberId: first.value!.memberId });
  }

  /**
   * Forms a stable group of `count` dynamic members and returns them, leader first. Each is
   * assigned "for <index>".
   */
  async stableGroup(count: number, options: JoinOptions = {}): Promise<Member[]> {
    const joins: Watched<JoinGroupResponse>[] = [];
    for (let i = 0; i < count; i += 1) joins.push(await this.startMember(options));
    for (let i = 0; i < 100 && joins.some((join) => !join.isSettled); i += 1) {
      await this.clock.advance(1_000);
    }
    const members = joins.map(({ value }) => member(value!));
    return this.assign(members, options.groupId);
  }

  /** Sends SyncGroup for all members. The first one must be the leader. */
  async assign(members: readonly Member[], groupId = "group"): Promise<Member[]> {
    const [leader] = members;
    const assignments = Object.fromEntries(
      members.map(({ memberId }, index) => [memberId, `for ${index}`]),
    );
    for (const follower of members.slice(1)) this.sync(follower, {}, { groupId });
    this.sync(leader!, assignments, { groupId });
    await this.clock.runUntilIdle();
    return [...members];
  }
}

export function member(response: JoinGroupResponse): Member {
  return { memberId: response.memberId, generationId: response.generationId };
}

export function offsetOf(topic: string, partitionIndex: number, offset: WideInt64, metadata = "") {
  return { topic, topicId: ZERO_UUID, partitionIndex, offset, leaderEpoch: -1, metadata };
}

export function joinErrorOf(join: Watched<JoinGroupResponse>): ErrorName {
  return errorName(join.value!.errorCode);
}

export function syncErrorOf(sync: Watched<SyncGroupResponse>): ErrorName {
  return errorName(sync.value!.errorCode);
}

/** Returns the name of a caught KafkaError, and rethrows anything else. */
export function kafkaErrorName(error: unknown): ErrorName {
  if (!(error instanceof KafkaError)) throw error;
  return error.errorName;
}
