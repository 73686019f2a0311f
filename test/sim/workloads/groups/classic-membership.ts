import { APIS } from "../../../../src/protocol/apis.ts";
import type { Infer, Message } from "../../../../src/protocol/codec/schema.ts";
import type { ErrorName } from "../../../../src/protocol/errors/kafka-error.ts";
import type { JoinGroupResponse } from "../../../../src/protocol/messages/11-join-group.ts";
import {
  consumerProtocolAssignment,
  consumerProtocolSubscription,
} from "../../../../src/protocol/messages/internal/consumer-protocol.ts";
import { decodeValue, encodeValue } from "../../../../src/server/coordinator/versioned-record.ts";
import type { MetadataImage } from "../../../../src/server/metadata/image.ts";
import { pick } from "../../../../src/sim/clients/cluster-client.ts";
import type { Call, Outcome, RetryingClient } from "../../../../src/sim/clients/retrying-client.ts";
import { type Membership, type MemberWorld, sendToCoordinator } from "./membership.ts";
import type { Owner } from "./ownership.ts";
import { allKeysOf, byTopicName, keysOfNamed } from "./partitions.ts";
import {
  GROUP_ID,
  HEARTBEAT_INTERVAL_MS,
  LATE_TOPIC,
  MEMBER_TIMEOUT_MS,
  SUBSCRIBED_TOPICS,
} from "./plan.ts";

const NO_GENERATION = -1;
const ASSIGNOR = "roundrobin";
const ALL_TOPICS = [...SUBSCRIBED_TOPICS, LATE_TOPIC].map(({ name }) => name);
const FENCING_ERRORS: readonly ErrorName[] = [
  "UNKNOWN_MEMBER_ID",
  "FENCED_INSTANCE_ID",
  "ILLEGAL_GENERATION",
];

/**
 * A member with group.protocol=classic, eager or cooperative. Unlike `SimMember`, whose assignments
 * are text, it uses the embedded consumer protocol, which the coordinator must read to migrate a group.
 */
export class ClassicMembership implements Membership {
  memberId = "";
  epoch = NO_GENERATION;
  readonly #world: MemberWorld;
  readonly #client: RetryingClient;
  readonly #owner: Owner;
  /** The subscription and topic metadata of the last rebalance, or null if the member must rejoin. */
  #joinedWith: string | null = null;
  #joinCount = 0;

  constructor(world: MemberWorld, client: RetryingClient, owner: Owner) {
    this.#world = world;
    this.#client = client;
    this.#owner = owner;
  }

  async poll(): Promise<number> {
    const { committedMetadata, config } = this.#world;
    const inputs = [
      ...this.#owner.subscription.topics,
      ...allKeysOf(committedMetadata(), ALL_TOPICS),
    ].join();
    if (inputs === this.#joinedWith) await this.#heartbeat();
    else this.#joinedWith = (await this.#rebalance()) ? inputs : null;
    return this.#joinedWith === null ? config.retryBackoffMs : HEARTBEAT_INTERVAL_MS;
  }

  async leave(): Promise<void> {
    const { groupId, memberId, groupInstanceId } = this.#identity();
    if (memberId === "" || groupInstanceId !== null) return;
    const body = { groupId, memberId: "", members: [{ memberId, groupInstanceId }] };
    await this.#send({ api: APIS.leaveGroup, version: 5, body });
  }

  async #heartbeat(): Promise<void> {
    const { clock, ownership } = this.#world;
    const sentMs = clock.nowMs;
    const outcome = await this.#send({ api: APIS.heartbeat, version: 4, body: this.#identity() });
    if (outcome === null) return;
    // A loading coordinator accepts every heartbeat, so a success cannot renew a lease that has ended.
    if (outcome.error !== "NONE" || this.#owner.leaseEndMs <= clock.nowMs) this.#joinedWith = null;
    else ownership.confirm(this.#owner, this.#owner.partitions, sentMs, this.#client);
  }

  /** Joins and syncs. Returns false if the member must join again. */
  async #rebalance(): Promise<boolean> {
    const { clock, ownership, committedMetadata } = this.#world;
    // A static member that returns gets its old assignment, even if the topics or its subscription have changed.
    const mayBeOutdated = this.memberId === "";
    // The lease starts here, because a SyncGroup that arrives after the leader's does not renew the session.
    const sentMs = clock.nowMs;
    const joined = await this.#join();
    if (joined === null) return false;
    const isLeader = joined.leader === this.memberId && !joined.skipAssignment;
    const assignments = isLeader ? assign(committedMetadata(), joined.members) : [];
    const body = {
      protocolType: "consumer",
      protocolName: ASSIGNOR,
      assignments,
      ...this.#identity(),
    };
    const synced = await this.#send({ api: APIS.syncGroup, version: 5, body });
    if (synced?.error !== "NONE") return false;
    const { assignedPartitions } = decodeValue(
      consumerProtocolAssignment,
      synced.response.assignment,
    );
    const assigned = keysOfNamed(committedMetadata(), assignedPartitions);
    const revokes = this.#owner.partitions.some((key) => !assigned.includes(key));
    ownership.confirm(this.#owner, assigned, sentMs, this.#client);
    return !revokes && !mayBeOutdated;
  }

  async #join(): Promise<JoinGroupResponse | null> {
    const { plan, random, clock, committedMetadata } = this.#world;
    const owner = this.#owner;
    if (!plan.isCooperative || owner.leaseEndMs <= clock.nowMs) owner.partitions = [];
    const { generationId, ...identity } = this.#identity();
    this.#joinCount += 1;
    const metadata = encodeValue(pick(random, [1, 2, 3]), consumerProtocolSubscription, {
      topics: owner.subscription.topics,
      // A follower's JoinGroup starts a rebalance only if its metadata has changed.
      userData: Buffer.from(String(this.#joinCount)),
      ownedPartitions: byTopicName(committedMetadata(), owner.partitions),
      generationId,
    });
    const body = {
      sessionTimeoutMs: MEMBER_TIMEOUT_MS,
      rebalanceTimeoutMs: MEMBER_TIMEOUT_MS,
      protocolType: "consumer",
      protocols: [{ name: ASSIGNOR, metadata }],
      ...identity,
    };
    const outcome = await this.#send({ api: APIS.joinGroup, version: pick(random, [5, 9]), body });
    if (outcome?.error === "MEMBER_ID_REQUIRED") this.memberId = outcome.response.memberId;
    if (outcome?.error !== "NONE") return null;
    this.memberId = outcome.response.memberId;
    this.epoch = outcome.response.generationId;
    return outcome.response;
  }

  /** Sends a request, and gives up the partitions if the response says that the member is fenced. */
  async #send<Req extends Message, Res extends Message>(
    call: Pick<Call<Req, Res>, "api" | "version" | "body">,
  ): Promise<Outcome<Res> | null> {
    const outcome = await sendToCoordinator(this.#world, this.#client, {
      errorOf: (response: Infer<Res>) => Number(Reflect.get(response, "errorCode")),
      expectedErrors: [...FENCING_ERRORS, "REBALANCE_IN_PROGRESS", "MEMBER_ID_REQUIRED"],
      ...call,
    });
    if (outcome !== null && FENCING_ERRORS.includes(outcome.error)) {
      this.#world.result.logEvent(`${this.#owner.name} gets ${outcome.error} for ${call.api.name}`);
      this.#owner.partitions = [];
      this.epoch = NO_GENERATION;
      if (outcome.error !== "ILLEGAL_GENERATION") this.memberId = "";
    }
    return outcome;
  }

  #identity() {
    const { memberId, epoch: generationId } = this;
    return { groupId: GROUP_ID, memberId, generationId, groupInstanceId: this.#owner.instanceId };
  }
}

/** The leader's round-robin assignment. It withholds the partitions that another member still owns (KIP-429). */
function assign(image: MetadataImage, joined: JoinGroupResponse["members"]) {
  const members = joined
    .map(({ memberId, metadata }) => {
      const { topics, ownedPartitions } = decodeValue(consumerProtocolSubscription, metadata);
      return {
        memberId,
        wanted: allKeysOf(image, topics),
        owned: keysOfNamed(image, ownedPartitions),
      };
    })
    .toSorted((a, b) => (a.memberId < b.memberId ? -1 : 1));
  return members.map((member) => {
    const keys = allKeysOf(image, ALL_TOPICS).filter((key, index) => {
      const candidates = members.filter(({ wanted }) => wanted.includes(key));
      const isTaken = members.some((other) => other !== member && other.owned.includes(key));
      return candidates[index % candidates.length] === member && !isTaken;
    });
    const assignment = encodeValue(3, consumerProtocolAssignment, {
      assignedPartitions: byTopicName(image, keys),
    });
    return { memberId: member.memberId, assignment };
  });
}
