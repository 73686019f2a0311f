import { must } from "../../../../src/base/assert.ts";
import type { Infer, Message } from "../../../../src/protocol/codec/schema.ts";
import type { ConsumerGroupDescribeResponse } from "../../../../src/protocol/messages/69-consumer-group-describe.ts";
import * as schemas from "../../../../src/protocol/messages/internal/consumer-group.ts";
import {
  type GroupMetadataValue,
  groupMetadataValue,
} from "../../../../src/protocol/messages/internal/group-metadata.ts";
import { offsetCommitValue } from "../../../../src/protocol/messages/internal/group-offsets.ts";
import {
  decodeKey,
  decodeValue,
  keyTypeOf,
} from "../../../../src/server/coordinator/versioned-record.ts";
import type { GroupMembership } from "../../../../src/sim/clients/transactional-producer.ts";
import type { ClusterWorld } from "../../../../src/sim/cluster/world.ts";
import type { CheckedRecord, CommittedLog } from "../data/committed-log.ts";
import type { Coverage } from "./coverage.ts";
import type { Owner } from "./ownership.ts";
import { formatKeys, keysOf, type PartitionKey } from "./partitions.ts";

/** The record types of `__consumer_offsets`. */
const TYPES = {
  offset: 1,
  classicGroup: 2,
  group: 3,
  member: 5,
  targetEpoch: 6,
  target: 7,
  current: 8,
  regex: 16,
} as const;
/** The group epoch and assignment epoch of a new group, for which no record is written. */
const INITIAL_EPOCH = 1;
const UNRELEASED_PARTITIONS_STATE = 2;
const STATIC_LEAVE_EPOCH = -2;

interface CurrentAssignment {
  readonly epoch: number;
  readonly assigned: readonly PartitionKey[];
  /** The partitions that are assigned or being revoked, each with the member epoch in which it was assigned. */
  readonly ownedSince: ReadonlyMap<PartitionKey, number>;
}

interface SentCommit {
  readonly member: GroupMembership;
  readonly protocol: Owner["protocol"];
  readonly key: PartitionKey;
}

/**
 * The group according to all records that were ever committed to `__consumer_offsets`, and the checks
 * on them. It replays the records itself, so that it shares no logic with the coordinator.
 */
export class GroupLog {
  readonly #world: ClusterWorld;
  readonly #coverage: Coverage;
  readonly #members = new Map<string, schemas.ConsumerGroupMemberMetadataValue>();
  readonly #targets = new Map<string, readonly PartitionKey[]>();
  readonly #current = new Map<string, CurrentAssignment>();
  /** Every assignment that a member has had, as `assignmentIdOf` identifies it. */
  readonly #pastAssignments = new Set<string>();
  readonly #commits = new Map<string, SentCommit>();
  /** Null unless the group is a consumer group. */
  #groupEpoch: number | null = null;
  #assignmentEpoch = INITIAL_EPOCH;
  #classicGroup: GroupMetadataValue | null = null;
  #nextOffset = 0;

  constructor(world: ClusterWorld, coverage: Coverage) {
    this.#world = world;
    this.#coverage = coverage;
  }

  get isConsumerGroup(): boolean {
    return this.#groupEpoch !== null;
  }

  /** Whether the group has exactly this many members, and all have reached their target. */
  isStableWith(memberCount: number): boolean {
    if (!this.isConsumerGroup) return this.#classicGroup?.members.length === memberCount;
    return (
      this.#members.size === memberCount &&
      [...this.#current].every(
        ([id, { epoch, assigned }]) =>
          epoch === this.#groupEpoch && assigned.length === (this.#targets.get(id)?.length ?? 0),
      )
    );
  }

  /** Replays the newly committed batches. A coordinator may take over after any of them. */
  catchUp(log: CommittedLog): void {
    if (this.#nextOffset === log.endOffset) return;
    for (const { baseOffset, nextOffset } of log.batchesBetween(this.#nextOffset, log.endOffset)) {
      this.#nextOffset = nextOffset;
      if (log.isMarker(baseOffset)) continue;
      const membersBefore = new Map(this.#members);
      const wasClassic = this.#hasClassicMembers();
      for (let offset = baseOffset; offset < nextOffset; offset += 1)
        this.#apply(must(log.recordAt(offset), "the record is committed"), log);
      this.#countChanges(membersBefore, wasClassic);
      this.#checkState();
    }
  }

  /** Returns the id to send as a commit's metadata, by which its record is traced to its sender. */
  registerCommit(member: GroupMembership, protocol: Owner["protocol"], key: PartitionKey): string {
    const id = `commit-${this.#commits.size}`;
    this.#commits.set(id, { member, protocol, key });
    return id;
  }

  /** Checks a member's state after a heartbeat (invariant `assignment-is-committed`). */
  checkReceived(memberId: string, epoch: number, assigned: readonly PartitionKey[]): void {
    this.#world.result.check(
      "assignment-is-committed",
      this.#pastAssignments.has(assignmentIdOf(memberId, epoch, assigned)),
      () => `${memberId} has ${this.#format(assigned)} in epoch ${epoch}, which is not in the log`,
    );
  }

  /** Checks the coordinator's description of a group that is not changing (invariant `group-matches-log`). */
  checkDescribed(group: ConsumerGroupDescribeResponse["groups"][number]): void {
    const described = group.members.map((member) =>
      [
        member.memberId,
        member.instanceId,
        member.memberEpoch,
        this.#format(keysOf(member.assignment.topicPartitions)),
        this.#format(keysOf(member.targetAssignment.topicPartitions)),
      ].join(" "),
    );
    const logged = [...this.#current].map(([id, { epoch, assigned }]) =>
      [
        id,
        this.#members.get(id)?.instanceId,
        epoch,
        this.#format(assigned),
        this.#format(this.#targets.get(id) ?? []),
      ].join(" "),
    );
    const actual = [group.groupEpoch, group.assignmentEpoch, ...described.toSorted()].join(", ");
    const expected = [this.#groupEpoch, this.#assignmentEpoch, ...logged.toSorted()].join(", ");
    this.#world.result.check(
      "group-matches-log",
      actual === expected,
      () => `The coordinator has ${actual}, but its log has ${expected}`,
    );
  }

  #apply({ key: text, value, offset }: CheckedRecord, log: CommittedLog): void {
    const key = Buffer.from(must(text, "a group record has a key"), "latin1");
    const type = keyTypeOf(key);
    if (type === TYPES.member || type === TYPES.target || type === TYPES.current) {
      // The three keys have the same fields.
      this.#applyToMember(
        type,
        decodeKey(schemas.consumerGroupMemberMetadataKey, key).memberId,
        value,
      );
    } else if (type !== TYPES.offset) {
      this.#applyToGroup(type, value);
    } else if (value !== null) {
      this.#checkCommit(
        decodeValue(offsetCommitValue, value).metadata,
        log.transactionAt(offset) !== undefined,
      );
    }
  }

  #applyToGroup(type: number, value: Buffer | null): void {
    if (type === TYPES.group) {
      this.#setGroupEpoch(decode(schemas.consumerGroupMetadataValue, value)?.epoch ?? null);
    } else if (type === TYPES.targetEpoch) {
      this.#assignmentEpoch =
        decode(schemas.consumerGroupTargetAssignmentMetadataValue, value)?.assignmentEpoch ??
        INITIAL_EPOCH;
    } else if (type === TYPES.classicGroup) {
      this.#setClassicGroup(decode(groupMetadataValue, value));
    } else if (type === TYPES.regex && value !== null) {
      this.#coverage["regex resolved"] += 1;
    }
  }

  #setGroupEpoch(epoch: number | null): void {
    const before = this.#groupEpoch ?? 0;
    this.#world.result.check(
      "group-epochs-ordered",
      epoch === null || epoch >= before,
      () => `The group epoch went from ${before} to ${epoch}`,
    );
    this.#groupEpoch = epoch;
  }

  #setClassicGroup(group: GroupMetadataValue | null): void {
    this.#classicGroup = group;
    const state =
      group === null
        ? "is removed"
        : `has generation ${group.generation} with ${group.members.map(({ clientId }) => clientId).join()}`;
    this.#world.result.logEvent(`log: the classic group ${state}`);
  }

  #applyToMember(type: number, id: string, value: Buffer | null): void {
    if (type === TYPES.member) {
      update(this.#members, id, decode(schemas.consumerGroupMemberMetadataValue, value));
    } else if (type === TYPES.target) {
      const target = decode(schemas.consumerGroupTargetAssignmentMemberValue, value);
      update(this.#targets, id, target && keysOf(target.topicPartitions));
    } else if (value === null) {
      this.#current.delete(id);
      this.#world.result.logEvent(`log: ${id} is removed`);
    } else {
      this.#setCurrent(id, decodeValue(schemas.consumerGroupCurrentMemberAssignmentValue, value));
    }
  }

  #setCurrent(id: string, value: schemas.ConsumerGroupCurrentMemberAssignmentValue): void {
    const { memberEpoch: epoch, state } = value;
    this.#groupEpoch ??= INITIAL_EPOCH;
    const assigned = keysOf(value.assignedPartitions);
    const revoking = keysOf(value.partitionsPendingRevocation);
    const before = this.#current.get(id)?.ownedSince;
    const ownedSince = new Map(
      [...assigned, ...revoking].map((key) => [key, before?.get(key) ?? epoch]),
    );
    this.#current.set(id, { epoch, assigned, ownedSince });
    this.#pastAssignments.add(assignmentIdOf(id, epoch, assigned));
    this.#world.result.logEvent(
      `log: ${id} has epoch ${epoch} and ${this.#format(assigned)}, revokes ${this.#format(revoking)}`,
    );
    const coverage = this.#coverage;
    if (revoking.length > 0) coverage["revocation started"] += 1;
    if (state === UNRELEASED_PARTITIONS_STATE) coverage["member waited for a release"] += 1;
    if (epoch === STATIC_LEAVE_EPOCH) coverage["static member left"] += 1;
    if (before !== undefined && this.#members.get(id)?.classicMemberMetadata)
      coverage["classic member reconciled"] += 1;
  }

  /** Checks that a commit's sender was not fenced at this point of the log (invariant `stale-commit-rejected`). */
  #checkCommit(id: string, isTransactional: boolean): void {
    const commit = must(this.#commits.get(id), "every commit is registered");
    const { memberId, generationIdOrMemberEpoch: epoch } = commit.member;
    this.#world.result.check(
      "stale-commit-rejected",
      this.#mayCommit(commit),
      () => `${memberId} committed ${this.#format([commit.key])} with the fenced epoch ${epoch}`,
    );
    if (commit.protocol === "consumer")
      this.#coverage[isTransactional ? "offset committed in a transaction" : "offset committed"] +=
        1;
  }

  #mayCommit({ member, protocol, key }: SentCommit): boolean {
    const epoch = member.generationIdOrMemberEpoch;
    // A classic generation is logged only when it has its assignment.
    if (!this.isConsumerGroup)
      return protocol === "classic" && epoch >= (this.#classicGroup?.generation ?? 0);
    const current = this.#current.get(member.memberId);
    if (current === undefined) return false;
    // An older epoch is valid for a partition that the member has owned ever since (KIP-1251).
    return (
      epoch === current.epoch ||
      (epoch < current.epoch && epoch >= (current.ownedSince.get(key) ?? Infinity))
    );
  }

  #checkState(): void {
    const current = [...this.#current.values()];
    this.#checkDisjoint(
      "current",
      current.flatMap(({ ownedSince }) => [...ownedSince.keys()]),
    );
    this.#checkDisjoint("target", [...this.#targets.values()].flat());
    if (current.length === 0) return;
    const memberEpoch = Math.max(...current.map(({ epoch }) => epoch));
    this.#world.result.check(
      "group-epochs-ordered",
      memberEpoch <= this.#assignmentEpoch && this.#assignmentEpoch <= (this.#groupEpoch ?? -1),
      () =>
        `A member has epoch ${memberEpoch}, the assignment ${this.#assignmentEpoch} and the group ${this.#groupEpoch}`,
    );
  }

  #checkDisjoint(kind: string, keys: readonly PartitionKey[]): void {
    const shared = keys.filter((key, index) => keys.indexOf(key) !== index);
    this.#world.result.check(
      "one-owner-in-log",
      shared.length === 0,
      () => `${this.#format(shared)} is in the ${kind} assignment of two members`,
    );
  }

  #countChanges(
    before: ReadonlyMap<string, schemas.ConsumerGroupMemberMetadataValue>,
    wasClassic: boolean,
  ): void {
    const coverage = this.#coverage;
    if (wasClassic && this.isConsumerGroup) coverage["group upgraded"] += 1;
    if (before.size > 0 && this.#hasClassicMembers()) coverage["group downgraded"] += 1;
    const instanceIds = new Set([...this.#members.values()].map(({ instanceId }) => instanceId));
    for (const [id, { instanceId }] of before) {
      if (this.#members.has(id) || !this.isConsumerGroup) continue;
      coverage[
        instanceId !== null && instanceIds.has(instanceId)
          ? "static member replaced"
          : "member removed"
      ] += 1;
    }
  }

  #hasClassicMembers(): boolean {
    return (this.#classicGroup?.members.length ?? 0) > 0;
  }

  #format(keys: readonly PartitionKey[]): string {
    return formatKeys(this.#world.reference.image, keys);
  }
}

function assignmentIdOf(
  memberId: string,
  epoch: number,
  assigned: readonly PartitionKey[],
): string {
  return [memberId, epoch, ...assigned.toSorted()].join();
}

function decode<M extends Message>(message: M, value: Buffer | null): Infer<M> | null {
  return value === null ? null : decodeValue(message, value);
}

function update<Value>(map: Map<string, Value>, key: string, value: Value | null): void {
  if (value === null) map.delete(key);
  else map.set(key, value);
}
