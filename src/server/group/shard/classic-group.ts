import { assert, must } from "../../../base/assert.ts";
import type { ErrorName } from "../../../protocol/errors/kafka-error.ts";
import type { GroupMetadataValue } from "../../../protocol/messages/internal/group-metadata.ts";
import { subscribableNames } from "../../../protocol/topic-names.ts";
import { MAX_ENTRIES } from "../../../protocol/codec/limits.ts";

/**
 * The states of a classic group, as in Kafka. There is no Dead state, because a deleted group is
 * simply removed.
 */
export type GroupState = "Empty" | "PreparingRebalance" | "CompletingRebalance" | "Stable";

const PREVIOUS_STATES: Readonly<Record<GroupState, readonly GroupState[]>> = {
  Empty: ["PreparingRebalance"],
  PreparingRebalance: ["Stable", "CompletingRebalance", "Empty"],
  CompletingRebalance: ["PreparingRebalance"],
  Stable: ["CompletingRebalance"],
};

/**
 * A protocol that a member supports, typically a partition assignor, with the member's metadata for
 * it.
 */
export interface MemberProtocol {
  readonly name: string;
  readonly metadata: Buffer;
}

export interface GroupMember {
  readonly memberId: string;
  readonly groupInstanceId: string | null;
  readonly clientId: string;
  readonly clientHost: string;
  readonly rebalanceTimeoutMs: number;
  readonly sessionTimeoutMs: number;
  /** The member's protocols in order of preference, with unique names. */
  readonly protocols: readonly MemberProtocol[];
  readonly assignment: Buffer;
  /**
   * Whether the member has yet to complete its first join. A new member can expire even while its
   * JoinGroup is waiting.
   */
  readonly isNew: boolean;
  /**
   * Ticket of the member's JoinGroup request that is waiting for the join phase to complete, or
   * null.
   */
  readonly joinTicket: number | null;
  /**
   * Ticket of the member's SyncGroup request that is waiting for the leader's assignment, or null.
   */
  readonly syncTicket: number | null;
}

/**
 * The immutable state of a group that uses the classic rebalance protocol. Commands modify a
 * GroupDraft copy.
 */
export interface ClassicGroup {
  readonly groupId: string;
  readonly state: GroupState;
  /**
   * The state before the current one. Empty followed by PreparingRebalance marks the initial
   * rebalance, which waits for more members.
   */
  readonly previousState: GroupState | null;
  /**
   * Time at which the group entered its current state. Null if loaded from an old record version
   * that lacks it.
   */
  readonly stateTimestampMs: number | null;
  /** The protocol type, such as "consumer". Null for a simple group, which only stores offsets. */
  readonly protocolType: string | null;
  readonly protocolName: string | null;
  /** The current generation. It never decreases (invariant `generation-increases`). */
  readonly generationId: number;
  /** Member id of the group leader. Always a current member, or null. */
  readonly leaderId: string | null;
  readonly members: ReadonlyMap<string, GroupMember>;
  /** Maps the group.instance.id of each static member to its member id. */
  readonly staticMembers: ReadonlyMap<string, string>;
  /**
   * Member ids that were returned with MEMBER_ID_REQUIRED and have not joined yet. Each expires
   * after its session timeout.
   */
  readonly pendingMembers: ReadonlySet<string>;
  /**
   * Members of this generation that have not sent SyncGroup yet. They are removed after the
   * rebalance timeout.
   */
  readonly pendingSyncMembers: ReadonlySet<string>;
  /** The number of members that support each protocol, by protocol name. */
  readonly protocolCounts: ReadonlyMap<string, number>;
  /** The number of members with a waiting JoinGroup request. */
  readonly awaitingJoinCount: number;
  readonly isMemberAdded: boolean;
  /** The topics that this generation's consumers subscribe to, or null if unknown. */
  readonly subscribedTopics: ReadonlySet<string> | null;
  /**
   * The group's last written metadata record, which is the membership that a failover would load.
   * May be null until the group has had members.
   */
  readonly lastWritten: GroupMetadataValue | null;
}

export const EMPTY_ASSIGNMENT = Buffer.alloc(0);

export function isEmptyGroup(group: ClassicGroup): boolean {
  return group.state === "Empty";
}

export function usesConsumerProtocol(group: ClassicGroup): boolean {
  return group.protocolType === "consumer";
}

/**
 * Whether any member subscribes to the topic. Consumers whose subscriptions cannot be parsed are
 * assumed to subscribe to all topics.
 */
export function isSubscribedTo(group: ClassicGroup, topic: string): boolean {
  return group.subscribedTopics?.has(topic) ?? usesConsumerProtocol(group);
}

/** Whether every member has a waiting JoinGroup request and no pending member is outstanding. */
export function hasAllMembersJoined(group: ClassicGroup): boolean {
  return group.members.size === group.awaitingJoinCount && group.pendingMembers.size === 0;
}

/** Returns the group's rebalance timeout: the max over all its members. */
export function groupRebalanceTimeoutMs(group: ClassicGroup): number {
  let timeoutMs = 0;
  for (const member of group.members.values()) {
    timeoutMs = Math.max(timeoutMs, member.rebalanceTimeoutMs);
  }
  return timeoutMs;
}

/**
 * Returns the first protocol of each name, because a repeated name would count as another member's
 * support. The metadata is copied, because it points into the read buffer of a socket or a log.
 */
export function uniqueProtocols(protocols: readonly MemberProtocol[]): readonly MemberProtocol[] {
  const byName = new Map<string, MemberProtocol>();
  for (const { name, metadata } of protocols) {
    if (!byName.has(name)) byName.set(name, { name, metadata: Buffer.from(metadata) });
  }
  return [...byName.values()];
}

/** Whether a member with this protocol type and these protocols is compatible with the group. */
export function supportsProtocols(
  group: ClassicGroup,
  protocolType: string,
  protocols: readonly MemberProtocol[],
): boolean {
  if (group.state === "Empty") return protocolType !== "" && protocols.length > 0;
  return (
    group.protocolType === protocolType &&
    // If all members left before the first generation, both counts are 0 and any protocol is
    // accepted.
    protocols.some(({ name }) => (group.protocolCounts.get(name) ?? 0) === group.members.size)
  );
}

/**
 * Selects the protocol of the next generation. Each member votes for its most preferred protocol
 * among those that all members support. The most votes win, and a tie goes to the protocol voted
 * for first. The group must have members.
 */
export function selectProtocol(group: ClassicGroup): string {
  const votes = new Map<string, number>();
  for (const { protocols } of group.members.values()) {
    const vote = protocols.find(
      ({ name }) => group.protocolCounts.get(name) === group.members.size,
    );
    const { name } = must(vote, "members must have a protocol in common");
    votes.set(name, (votes.get(name) ?? 0) + 1);
  }
  let selected: string | null = null;
  for (const [name, count] of votes) {
    if (selected === null || count > (votes.get(selected) ?? 0)) selected = name;
  }
  return must(selected, "group must have a member to select a protocol");
}

/**
 * Validates a request's member id and group instance id. Returns UNKNOWN_MEMBER_ID,
 * FENCED_INSTANCE_ID, or null if they identify a current member.
 */
export function validateMember(
  group: ClassicGroup,
  memberId: string,
  groupInstanceId: string | null,
): ErrorName | null {
  if (groupInstanceId !== null) {
    const current = group.staticMembers.get(groupInstanceId);
    if (current === undefined) return "UNKNOWN_MEMBER_ID";
    if (current !== memberId) return "FENCED_INSTANCE_ID";
  }
  return group.members.has(memberId) ? null : "UNKNOWN_MEMBER_ID";
}

/**
 * Returns the member's metadata for a protocol, or an empty buffer if it does not support the
 * protocol.
 */
export function metadataOf(member: GroupMember, protocolName: string | null): Buffer {
  return member.protocols.find(({ name }) => name === protocolName)?.metadata ?? EMPTY_ASSIGNMENT;
}

/**
 * Whether a rejoining member sent the same protocols and metadata as before, in which case no
 * rebalance is needed.
 */
export function hasSameProtocols(
  member: GroupMember,
  protocols: readonly MemberProtocol[],
): boolean {
  return (
    member.protocols.length === protocols.length &&
    member.protocols.every(({ name, metadata }, index) => {
      const other = protocols[index];
      return other?.name === name && other.metadata.equals(metadata);
    })
  );
}

/**
 * Converts a group, including its members and their assignments, to the value of a group metadata
 * record.
 */
export function groupMetadataOf(group: ClassicGroup): GroupMetadataValue {
  return {
    protocolType: group.protocolType ?? "",
    generation: group.generationId,
    protocol: group.protocolName,
    leader: group.leaderId,
    currentStateTimestamp: group.stateTimestampMs ?? -1,
    members: [...group.members.values()].map((member) => ({
      memberId: member.memberId,
      groupInstanceId: member.groupInstanceId,
      clientId: member.clientId,
      clientHost: member.clientHost,
      rebalanceTimeout: member.rebalanceTimeoutMs,
      sessionTimeout: member.sessionTimeoutMs,
      subscription: metadataOf(member, group.protocolName),
      assignment: member.assignment,
    })),
  };
}

/**
 * Returns the union of the members' subscribed topics, or null if the group is not a consumer group
 * or a subscription cannot be parsed.
 */
export function computeSubscribedTopics(group: ClassicGroup): ReadonlySet<string> | null {
  if (!usesConsumerProtocol(group)) return null;
  const all = new Set<string>();
  if (group.members.size > 0 && group.protocolName === null) return null;
  for (const member of group.members.values()) {
    const topics = subscribedTopicsOf(metadataOf(member, group.protocolName));
    if (topics === null) return null;
    for (const topic of subscribableNames(topics)) all.add(topic);
  }
  return all;
}

/**
 * Parses the topic list from a consumer's protocol metadata (ConsumerProtocolSubscription). Every
 * version starts with the same fields as version 0, so the rest is ignored. Returns null if the
 * metadata is malformed or has more entries than a request may have.
 */
export function subscribedTopicsOf(metadata: Buffer): readonly string[] | null {
  if (metadata.length < 6 || metadata.readInt16BE(0) < 0) return null;
  const count = metadata.readInt32BE(2);
  if (count > MAX_ENTRIES) return null;
  const topics: string[] = [];
  let position = 6;
  for (let i = 0; i < count; i += 1) {
    if (position + 2 > metadata.length) return null;
    const length = metadata.readInt16BE(position);
    position += 2;
    if (length < 0 || position + length > metadata.length) return null;
    topics.push(metadata.toString("utf8", position, position + length));
    position += length;
  }
  return count < 0 ? null : topics;
}

type Mutable<T> = { -readonly [K in keyof T]: T[K] };

/**
 * A mutable copy of a group, private to the command that is changing it. Afterwards it is stored as
 * an immutable ClassicGroup.
 */
export class GroupDraft implements Mutable<ClassicGroup> {
  readonly groupId: string;
  state: GroupState = "Empty";
  previousState: GroupState | null = null;
  stateTimestampMs: number | null;
  protocolType: string | null = null;
  protocolName: string | null = null;
  generationId = 0;
  leaderId: string | null = null;
  members = new Map<string, GroupMember>();
  staticMembers = new Map<string, string>();
  pendingMembers = new Set<string>();
  pendingSyncMembers = new Set<string>();
  protocolCounts = new Map<string, number>();
  awaitingJoinCount = 0;
  isMemberAdded = false;
  subscribedTopics: ReadonlySet<string> | null = null;
  lastWritten: GroupMetadataValue | null = null;

  private constructor(groupId: string, stateTimestampMs: number | null) {
    this.groupId = groupId;
    this.stateTimestampMs = stateTimestampMs;
  }

  static create(groupId: string, nowMs: number | null): GroupDraft {
    return new GroupDraft(groupId, nowMs);
  }

  static of(group: ClassicGroup): GroupDraft {
    const draft = new GroupDraft(group.groupId, group.stateTimestampMs);
    Object.assign(draft, group);
    draft.members = new Map(group.members);
    draft.staticMembers = new Map(group.staticMembers);
    draft.pendingMembers = new Set(group.pendingMembers);
    draft.pendingSyncMembers = new Set(group.pendingSyncMembers);
    draft.protocolCounts = new Map(group.protocolCounts);
    return draft;
  }

  member(memberId: string): GroupMember {
    return must(this.members.get(memberId), "member must be in the group");
  }

  transitionTo(state: GroupState, nowMs: number): void {
    assert(
      PREVIOUS_STATES[state].includes(this.state),
      "group state transition must be valid",
      () => ({
        from: this.state,
        to: state,
      }),
    );
    this.previousState = this.state;
    this.state = state;
    this.stateTimestampMs = nowMs;
  }

  add(member: GroupMember): void {
    assert(!this.members.has(member.memberId), "member id must not already be in the group");
    if (member.groupInstanceId !== null) {
      assert(
        !this.staticMembers.has(member.groupInstanceId),
        "group instance id must not already be in the group",
      );
      this.staticMembers.set(member.groupInstanceId, member.memberId);
    }
    this.leaderId ??= member.memberId;
    this.pendingMembers.delete(member.memberId);
    this.#put(member);
  }

  /** Replaces the member that has the same member id. */
  update(member: GroupMember): void {
    this.#uncount(this.member(member.memberId));
    this.#put(member);
  }

  /**
   * Removes a member or pending member. If it was the leader, the first remaining member becomes
   * the leader.
   */
  remove(memberId: string): void {
    const member = this.members.get(memberId);
    if (member !== undefined) {
      this.#uncount(member);
      this.members.delete(memberId);
      if (member.groupInstanceId !== null) this.staticMembers.delete(member.groupInstanceId);
    }
    if (this.leaderId === memberId) {
      const [first] = this.members.keys();
      this.leaderId = first ?? null;
    }
    this.pendingMembers.delete(memberId);
    this.pendingSyncMembers.delete(memberId);
  }

  /**
   * Replaces a static member that rejoined without its member id, mapping its group instance id to
   * the new member.
   */
  replaceStatic(oldMemberId: string, member: GroupMember): void {
    const old = this.member(oldMemberId);
    this.#uncount(old);
    this.members.delete(oldMemberId);
    this.pendingSyncMembers.delete(oldMemberId);
    this.staticMembers.set(
      must(member.groupInstanceId, "static member must have a group instance id"),
      member.memberId,
    );
    if (this.leaderId === oldMemberId) this.leaderId = member.memberId;
    this.#put(member);
  }

  #put(member: GroupMember): void {
    this.members.set(member.memberId, member);
    if (member.joinTicket !== null) this.awaitingJoinCount += 1;
    this.#count(member, 1);
  }

  #uncount(member: GroupMember): void {
    if (member.joinTicket !== null) this.awaitingJoinCount -= 1;
    this.#count(member, -1);
  }

  #count(member: GroupMember, by: 1 | -1): void {
    for (const { name } of member.protocols) {
      const count = (this.protocolCounts.get(name) ?? 0) + by;
      if (count === 0) this.protocolCounts.delete(name);
      else this.protocolCounts.set(name, count);
    }
  }
}
