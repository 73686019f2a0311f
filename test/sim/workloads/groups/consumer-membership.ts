import { randomBelow } from "../../../../src/base/random.ts";
import { APIS } from "../../../../src/protocol/apis.ts";
import type { Encodable } from "../../../../src/protocol/codec/schema.ts";
import type { ErrorName } from "../../../../src/protocol/errors/kafka-error.ts";
import type {
  consumerGroupHeartbeatRequest,
  ConsumerGroupHeartbeatResponse,
} from "../../../../src/protocol/messages/68-consumer-group-heartbeat.ts";
import { pick } from "../../../../src/sim/clients/cluster-client.ts";
import type { RetryingClient } from "../../../../src/sim/clients/retrying-client.ts";
import { type Membership, type MemberWorld, misbehaves, sendToCoordinator } from "./membership.ts";
import type { Owner, Subscription } from "./ownership.ts";
import { byTopicId, keysOf, type PartitionKey } from "./partitions.ts";
import { GROUP_ID, HEARTBEAT_INTERVAL_MS, MEMBER_TIMEOUT_MS } from "./plan.ts";

type HeartbeatFields = Partial<Encodable<typeof consumerGroupHeartbeatRequest>>;

const JOIN_EPOCH = 0;
const LEAVE_EPOCH = -1;
/** A static member leaves with this epoch to keep its partitions for its successor. */
const STATIC_LEAVE_EPOCH = -2;
const FENCING_ERRORS: readonly ErrorName[] = [
  "UNKNOWN_MEMBER_ID",
  "FENCED_MEMBER_EPOCH",
  "FENCED_INSTANCE_ID",
  "UNRELEASED_INSTANCE_ID",
  // The group was downgraded after it had expelled this member.
  "GROUP_ID_NOT_FOUND",
];

/**
 * A member with group.protocol=consumer (KIP-848). Like the Java client, it sends only the fields
 * that have changed, sends all after a failure, and keeps sending heartbeats while it revokes.
 */
export class ConsumerMembership implements Membership {
  memberId: string;
  epoch = JOIN_EPOCH;
  readonly #world: MemberWorld;
  readonly #client: RetryingClient;
  readonly #owner: Owner;
  readonly #version: number;
  readonly #assignor: string | null;
  /** The last assignment received. The owner may still have other partitions. */
  #assigned: readonly PartitionKey[] = [];
  /** When the revocation in progress ends, or null if there is none. */
  #revocationEndMs: number | null = null;
  /** The state that the coordinator is known to have received. */
  #sent: Pick<Owner, "subscription" | "partitions"> | null = null;

  constructor(world: MemberWorld, client: RetryingClient, owner: Owner) {
    this.#world = world;
    this.#client = client;
    this.#owner = owner;
    this.#version = pick(world.random, [0, 1, 1, 1]);
    this.#assignor = pick(world.random, ["", "", "range", "uniform"]) || null;
    // In version 0 the coordinator generates the member id (KIP-1082).
    this.memberId = this.#version === 0 ? "" : owner.name;
  }

  async poll(): Promise<number> {
    const sentMs = this.#world.clock.nowMs;
    if (sentMs >= (this.#revocationEndMs ?? Infinity)) this.#finishRevocation();
    const { subscription, partitions } = this.#owner;
    const outcome = await this.#heartbeat({
      ...(this.#sent === null && {
        rebalanceTimeoutMs: MEMBER_TIMEOUT_MS,
        serverAssignor: this.#assignor,
      }),
      ...(this.#sent?.subscription !== subscription && this.#subscriptionFields(subscription)),
      ...(this.#sent?.partitions.join() !== partitions.join() && {
        topicPartitions: byTopicId(partitions),
      }),
    });
    if (outcome?.error === "NONE") {
      this.#sent = { subscription, partitions };
      return this.#onResponse(outcome.response, sentMs);
    }
    this.#sent = null;
    if (outcome !== null) this.#onFenced(outcome.error);
    return HEARTBEAT_INTERVAL_MS;
  }

  async leave(): Promise<void> {
    if (this.epoch === JOIN_EPOCH) return;
    const returns = this.#owner.instanceId !== null && randomBelow(this.#world.random, 4) > 0;
    await this.#heartbeat({ memberEpoch: returns ? STATIC_LEAVE_EPOCH : LEAVE_EPOCH });
  }

  #onResponse(response: ConsumerGroupHeartbeatResponse, sentMs: number): number {
    const { clock, random, log, ownership } = this.#world;
    const { partitions } = this.#owner;
    this.memberId = response.memberId ?? this.memberId;
    this.epoch = response.memberEpoch;
    if (response.assignment !== null)
      this.#assigned = keysOf(response.assignment.topicPartitions).toSorted();
    log.checkReceived(this.memberId, this.epoch, this.#assigned);
    if (partitions.every((key) => this.#assigned.includes(key))) {
      this.#revocationEndMs = null;
      ownership.confirm(this.#owner, this.#assigned, sentMs, this.#client);
      return partitions.length === this.#assigned.length ? response.heartbeatIntervalMs : 0;
    }
    // A rebalance listener that hangs holds the partitions until the rebalance timeout fences the member.
    this.#revocationEndMs ??= misbehaves(this.#world, 10)
      ? Infinity
      : clock.nowMs + pick(random, [0, 20, 400, 900]);
    return Math.max(0, Math.min(response.heartbeatIntervalMs, this.#revocationEndMs - clock.nowMs));
  }

  #finishRevocation(): void {
    this.#owner.partitions = this.#owner.partitions.filter((key) => this.#assigned.includes(key));
    this.#revocationEndMs = null;
  }

  #onFenced(error: ErrorName): void {
    const { coverage, result, clock } = this.#world;
    const { name, leaseEndMs } = this.#owner;
    result.logEvent(`${name} gets ${error} in epoch ${this.epoch}`);
    result.check(
      "unexpected-error",
      error !== "UNKNOWN_MEMBER_ID" || leaseEndMs <= clock.nowMs,
      () => `${name} was expelled before its session or rebalance timeout`,
    );
    if (error === "UNRELEASED_INSTANCE_ID") coverage["instance id unreleased"] += 1;
    else
      coverage[this.#revocationEndMs === null ? "member fenced" : "member fenced while revoking"] +=
        1;
    this.epoch = JOIN_EPOCH;
    this.#owner.leaseEndMs = 0;
    this.#assigned = [];
    this.#finishRevocation();
  }

  #subscriptionFields({ topics, regex }: Subscription): HeartbeatFields {
    if (this.#version === 0) return { subscribedTopicNames: topics };
    return { subscribedTopicNames: regex === "" ? topics : [], subscribedTopicRegex: regex };
  }

  #heartbeat(fields: HeartbeatFields) {
    const { memberId, epoch: memberEpoch } = this;
    return sendToCoordinator(this.#world, this.#client, {
      api: APIS.consumerGroupHeartbeat,
      version: this.#version,
      body: {
        groupId: GROUP_ID,
        memberId,
        memberEpoch,
        instanceId: this.#owner.instanceId,
        ...fields,
      },
      errorOf: ({ errorCode }) => errorCode,
      expectedErrors: FENCING_ERRORS,
    });
  }
}
