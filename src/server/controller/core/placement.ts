import { must } from "../../../base/assert.ts";
import type { Uuid } from "../../../base/ids.ts";
import { type Random, randomBelow, SeededRandom, shuffled } from "../../../base/random.ts";
import {
  type BrokerImage,
  type MetadataImage,
  UNASSIGNED_DIRECTORY,
} from "../../metadata/image.ts";

/** The replica list of each partition, with the preferred leader first. */
export type Placements = readonly (readonly number[])[];

export interface PlacementSpec {
  readonly partitionCount: number;
  readonly replicationFactor: number;
  /**
   * Seeds the choice of the first broker, so that single-partition topics are spread over the
   * cluster.
   */
  readonly topicId: Uuid;
  /** The replicas of the topic's existing partitions. Placement continues from the last one. */
  readonly existing: Placements;
}

/** The placement of all requested partitions, or Kafka's message for why it is impossible. */
export type PlacementResult =
  | { readonly kind: "placed"; readonly placements: Placements }
  | { readonly kind: "impossible"; readonly reason: string };

/** Lists the brokers that are neither fenced nor in controlled shutdown, sorted by id. */
export function activeBrokers(image: MetadataImage): BrokerImage[] {
  return [...image.brokers.values()]
    .filter((broker) => !broker.isFenced && !broker.isInControlledShutdown)
    .sort((a, b) => a.brokerId - b.brokerId);
}

/**
 * Places replicas as Kafka's StripedReplicaPlacer does: across racks first, then evenly across each
 * rack's brokers, with leaders spread in the same way. A fenced broker is used only when its rack
 * has no other broker left, and never as the leader. A broker in controlled shutdown is not used
 * until that has completed and the broker is fenced, although its registration keeps the flag.
 */
export function placeReplicas(image: MetadataImage, params: PlacementSpec): PlacementResult {
  const { partitionCount, replicationFactor } = params;
  const usable = [...image.brokers.values()]
    .filter((broker) => broker.isFenced || !broker.isInControlledShutdown)
    .sort((a, b) => a.brokerId - b.brokerId);
  if (!usable.some(({ isFenced }) => !isFenced)) {
    const reason = "All brokers are currently fenced, or have all their log directories cordoned.";
    return { kind: "impossible", reason };
  }
  if (replicationFactor > usable.length) {
    return {
      kind: "impossible",
      reason:
        `The target replication factor of ${replicationFactor} cannot be reached because only ` +
        `${usable.length} broker(s) are registered or some brokers have all their log ` +
        "directories cordoned.",
    };
  }
  const stripes = new Stripes(usable, params);
  const placements = Array.from({ length: partitionCount }, () => stripes.next(replicationFactor));
  return { kind: "placed", placements };
}

/**
 * Generates striped placements. Each partition starts one rack further than the previous one, and
 * each pass over the racks starts one broker further.
 */
class Stripes {
  readonly #random: Random;
  #racks: Rack[];
  readonly #activeCount: number;
  #firstRack: number;
  #placedCount = 0;

  constructor(brokers: readonly BrokerImage[], { topicId, existing }: PlacementSpec) {
    this.#random = new SeededRandom(topicId);
    this.#activeCount = brokers.filter(({ isFenced }) => !isFenced).length;
    const rackOf = new Map(brokers.map(({ brokerId, rack }) => [brokerId, rack ?? ""]));
    const names = [...new Set(rackOf.values())].sort();
    this.#racks = names.map((name) => {
      const members = brokers.filter(({ brokerId }) => rackOf.get(brokerId) === name);
      const lastUsed = existing.at(-1)?.find((brokerId) => rackOf.get(brokerId) === name);
      return new Rack(members, lastUsed, this.#random);
    });
    const lastLeader = existing.at(-1)?.[0];
    const lastRack = lastLeader === undefined ? -1 : names.indexOf(rackOf.get(lastLeader) ?? "");
    this.#firstRack =
      lastRack === -1 ? randomBelow(this.#random, names.length) : (lastRack + 1) % names.length;
  }

  next(replicationFactor: number): number[] {
    // Reshuffle after each full cycle, or the same placements would repeat.
    if (this.#placedCount > 0 && this.#placedCount % this.#activeCount === 0) this.#shuffle();
    const count = this.#racks.length;
    const round = Math.floor(this.#placedCount / count);
    this.#placedCount += 1;
    const rackOrder = Array.from({ length: count }, (_, distance) => {
      const rack = must(
        this.#racks[(this.#firstRack + distance) % count],
        "rack index must be in range",
      );
      // Shift each rack by a different amount, so that consecutive leaders get different followers.
      rack.begin(round + distance);
      return rack;
    });
    this.#firstRack = (this.#firstRack + 1) % count;
    const replicas: number[] = [];
    const leading = rackOrder.findIndex((rack) => {
      const leader = rack.nextActive();
      if (leader !== null) replicas.push(leader);
      return leader !== null;
    });
    // Skip the leader's rack in the first pass, since it has already supplied a replica.
    for (let i = leading === 0 ? 1 : 0; replicas.length < replicationFactor; i += 1) {
      const isLeaderRack = i === leading;
      const broker = isLeaderRack ? null : rackOrder[i % count]?.next();
      if (broker !== null && broker !== undefined) replicas.push(broker);
    }
    return replicas;
  }

  #shuffle(): void {
    this.#racks = shuffled(this.#random, this.#racks);
    for (const rack of this.#racks) rack.shuffle(this.#random);
  }
}

class Rack {
  readonly #active: Ring;
  readonly #fenced: Ring;

  constructor(brokers: readonly BrokerImage[], lastUsed: number | undefined, random: Random) {
    const idsOf = (isFenced: boolean) =>
      brokers.filter((broker) => broker.isFenced === isFenced).map(({ brokerId }) => brokerId);
    this.#active = new Ring(idsOf(false), lastUsed, random);
    this.#fenced = new Ring(idsOf(true), lastUsed, random);
  }

  begin(shift: number): void {
    this.#active.begin(shift);
    this.#fenced.begin(shift);
  }

  nextActive(): number | null {
    return this.#active.next();
  }

  next(): number | null {
    return this.#active.next() ?? this.#fenced.next();
  }

  shuffle(random: Random): void {
    this.#active.shuffle(random);
    this.#fenced.shuffle(random);
  }
}

/** A round-robin list of broker ids that returns each broker at most once per partition. */
class Ring {
  #ids: number[];
  readonly #start: number;
  #first = 0;
  #takenCount = 0;

  constructor(ids: number[], lastUsed: number | undefined, random: Random) {
    this.#ids = ids;
    const last = lastUsed === undefined ? -1 : ids.indexOf(lastUsed);
    this.#start = last === -1 && ids.length > 0 ? randomBelow(random, ids.length) : last + 1;
  }

  begin(shift: number): void {
    this.#first = this.#start + shift;
    this.#takenCount = 0;
  }

  next(): number | null {
    if (this.#takenCount === this.#ids.length) return null;
    const id = this.#ids[(this.#first + this.#takenCount) % this.#ids.length];
    this.#takenCount += 1;
    return must(id, "broker index must be in range");
  }

  shuffle(random: Random): void {
    this.#ids = shuffled(random, this.#ids);
  }
}

/**
 * Returns the log directory id for each new replica: the broker's only directory, or
 * UNASSIGNED_DIRECTORY if it has several and will choose one itself.
 */
export function directoriesFor(image: MetadataImage, replicas: readonly number[]): Uuid[] {
  return replicas.map((brokerId) => {
    const [only, ...others] = image.brokers.get(brokerId)?.logDirs ?? [];
    return only === undefined || others.length > 0 ? UNASSIGNED_DIRECTORY : only;
  });
}
