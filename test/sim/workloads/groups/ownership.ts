import type { RetryingClient } from "../../../../src/sim/clients/retrying-client.ts";
import type { ClusterWorld } from "../../../../src/sim/cluster/world.ts";
import type { Coverage } from "./coverage.ts";
import { allKeysOf, formatKeys, parseKey, type PartitionKey, topicNameOf } from "./partitions.ts";
import {
  GROUP_ID,
  GROUP_PARTITION,
  MEMBER_TIMEOUT_MS,
  RECREATED_TOPIC,
  SUBSCRIBED_TOPICS,
} from "./plan.ts";

/** The topics that a consumer wants. */
export interface Subscription {
  readonly topics: readonly string[];
  /** A pattern that matches exactly `topics`, for the consumer to send instead. Empty if there is none. */
  readonly regex: string;
}

/** One consumer process, and the partitions that it believes it owns. */
export interface Owner {
  readonly name: string;
  readonly protocol: "classic" | "consumer";
  readonly instanceId: string | null;
  subscription: Subscription;
  partitions: readonly PartitionKey[];
  /**
   * The earliest time at which the coordinator may expel the member. From then on the consumer may
   * be a zombie, which no protocol can keep from reading. Only its commits can be fenced.
   */
  leaseEndMs: number;
}

/** Checks the ownership of partitions as the consumers see it, without reading the group's state. */
export class Ownership {
  /** The consumers that are running. */
  readonly owners = new Set<Owner>();
  readonly #world: ClusterWorld;
  readonly #coverage: Coverage;
  readonly #lastOwners = new Map<PartitionKey, Owner>();

  constructor(world: ClusterWorld, coverage: Coverage) {
    this.#world = world;
    this.#coverage = coverage;
  }

  /**
   * Records that the coordinator confirmed these partitions, with none left to revoke, in response
   * to a request that `client` sent at `sentMs` (invariant `revoke-before-assign`).
   */
  confirm(
    owner: Owner,
    partitions: readonly PartitionKey[],
    sentMs: number,
    client: RetryingClient,
  ): void {
    const {
      result,
      reference: { image },
    } = this.#world;
    if (partitions.join() !== owner.partitions.join())
      result.logEvent(`${owner.name} owns ${formatKeys(image, partitions)}`);
    owner.partitions = partitions;
    // A deposed coordinator may respond until it notices, but that renews no session at its successor.
    const coordinator = this.#world.partitionLeader(GROUP_PARTITION);
    if (
      coordinator !== null &&
      coordinator.options.clientPort === client.groupCoordinatorPort(GROUP_ID)
    )
      owner.leaseEndMs = sentMs + MEMBER_TIMEOUT_MS;
    const leased = this.#leasedBy(owner);
    for (const other of this.owners) {
      if (other === owner) continue;
      const shared = this.#leasedBy(other).filter((key) => leased.includes(key));
      result.check(
        "revoke-before-assign",
        shared.length === 0,
        () => `Both ${other.name} and ${owner.name} own ${formatKeys(image, shared)}`,
      );
    }
    for (const key of leased) this.#count(owner, key);
  }

  /** Describes what keeps the assignment from being complete. Empty once it has converged. */
  describeGaps(): string[] {
    const {
      clock,
      reference: { image },
    } = this.#world;
    const owned = new Set([...this.owners].flatMap(({ partitions }) => partitions));
    return [...this.owners].flatMap(({ name, subscription, partitions, leaseEndMs }) => {
      if (leaseEndMs <= clock.nowMs) return `${name} has no confirmed assignment`;
      const wanted = allKeysOf(image, subscription.topics);
      const unwanted = partitions.filter((key) => !wanted.includes(key));
      if (unwanted.length > 0)
        return `${name} owns the unsubscribed ${formatKeys(image, unwanted)}`;
      const unowned = wanted.filter((key) => !owned.has(key));
      return unowned.length > 0
        ? `${name} subscribes to the unowned ${formatKeys(image, unowned)}`
        : [];
    });
  }

  #leasedBy({ partitions, protocol, leaseEndMs }: Owner): readonly PartitionKey[] {
    const { clock, reference } = this.#world;
    if (leaseEndMs <= clock.nowMs) return [];
    return partitions.filter((key) => {
      const topic = topicNameOf(reference.image, key);
      // A classic assignment has no topic ids, so it does not say which incarnation of a topic it means.
      return topic !== undefined && (protocol === "consumer" || topic !== RECREATED_TOPIC.name);
    });
  }

  #count(owner: Owner, key: PartitionKey): void {
    const last = this.#lastOwners.get(key);
    if (last === owner) return;
    this.#lastOwners.set(key, owner);
    if (owner.protocol !== "consumer") return;
    const topic = topicNameOf(this.#world.reference.image, key);
    const { partitionCount = Infinity } =
      SUBSCRIBED_TOPICS.find(({ name }) => name === topic) ?? {};
    if (last !== undefined) this.#coverage["partition handed over"] += 1;
    else if (parseKey(key).partitionIndex >= partitionCount)
      this.#coverage["added partition owned"] += 1;
  }
}
