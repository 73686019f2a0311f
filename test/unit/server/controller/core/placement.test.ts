import { fc } from "../../../../support/fast-check.ts";
import { describe, expect, test } from "vitest";
import {
  fenceBroker,
  unfenceBroker,
} from "../../../../../src/server/controller/fencing/operations.ts";
import { registerBroker } from "../../../../../src/server/controller/broker-registration.ts";
import { EMPTY_IMAGE, type MetadataImage } from "../../../../../src/server/metadata/image.ts";
import {
  type PlacementSpec,
  placeReplicas,
} from "../../../../../src/server/controller/core/placement.ts";
import { runOperations, DEFAULTS, registration, uuid } from "../cluster-image.ts";

/** Returns a cluster with one broker per argument, numbered from 1, each in the given rack. */
function racked(...racks: (string | null)[]): MetadataImage {
  return runOperations(
    EMPTY_IMAGE,
    ...racks.flatMap((rack, index) => [
      (image: MetadataImage) =>
        registerBroker(image, registration(index + 1, { rack }), image.offset + 1),
      (image: MetadataImage) => unfenceBroker(image, index + 1, DEFAULTS.topicConfigs),
    ]),
  );
}

function place(image: MetadataImage, over: Partial<PlacementSpec>) {
  const params = {
    partitionCount: 1,
    replicationFactor: 1,
    topicId: uuid(),
    existing: [],
    ...over,
  };
  const result = placeReplicas(image, params);
  return result.kind === "placed" ? result.placements : result.reason;
}

function placed(image: MetadataImage, over: Partial<PlacementSpec>) {
  const result = place(image, over);
  if (typeof result === "string") throw new Error(result);
  return result;
}

const counts = (ids: readonly number[]) =>
  [...new Set(ids)].sort().map((id) => ids.filter((each) => each === id).length);
const fenced = (image: MetadataImage, ...ids: number[]) =>
  runOperations(
    image,
    ...ids.map((id) => (each: MetadataImage) => fenceBroker(each, id, DEFAULTS.topicConfigs)),
  );

describe("placement", () => {
  test("uses distinct brokers, an active leader and as many racks as possible", async () => {
    const racks = fc.array(fc.constantFrom("a", "b", "c", null), { minLength: 1, maxLength: 8 });
    await fc.assert(
      fc.property(racks, fc.nat(), fc.nat(), fc.uint8Array(), (names, factor, count, bits) => {
        const whole = racked(...names);
        const down = names.map((_rack, i) => i + 1).filter((id) => (bits[id] ?? 0) % 3 === 1);
        if (down.length === names.length) return;
        const image = fenced(whole, ...down);
        const replicationFactor = 1 + (factor % names.length);
        for (const replicas of placed(image, {
          partitionCount: 1 + (count % 20),
          replicationFactor,
        })) {
          expect(new Set(replicas).size).toBe(replicationFactor);
          expect(down).not.toContain(replicas[0]);
          const rackOf = (id: number) => names[id - 1] ?? "";
          const used = new Set(replicas.map(rackOf)).size;
          expect(used).toBe(Math.min(replicationFactor, new Set(names.map((n) => n ?? "")).size));
        }
      }),
    );
  });

  test("balances leaders within a topic and across single-partition topics", () => {
    const image = racked("a", "a", "b", "b", "c", "c");
    const wide = placed(image, { partitionCount: 18, replicationFactor: 3 });
    expect(counts(wide.map(([leader]) => leader!))).toEqual([3, 3, 3, 3, 3, 3]);
    const small = Array.from(
      { length: 600 },
      () => placed(image, { replicationFactor: 3 })[0]![0]!,
    );
    const min = Math.min(...counts(small));
    expect(min).toBeGreaterThan(60);
  });

  test("varies a leader's followers, so that a failover spreads its partitions", () => {
    const wide = placed(racked("a", "a", "a", "b", "b", "b"), {
      partitionCount: 60,
      replicationFactor: 2,
    });
    const followers = wide.filter(([leader]) => leader === 1).map(([, follower]) => follower);
    expect(new Set(followers).size).toBeGreaterThan(1);
  });

  test("uses a fenced broker only if its rack has no other", () => {
    const image = fenced(racked("a", "a", "b"), 1);
    const wide = placed(image, { partitionCount: 9, replicationFactor: 2 });
    expect(wide.flat()).not.toContain(1);
    const all = placed(image, { partitionCount: 9, replicationFactor: 3 });
    expect(all.every(([leader]) => leader !== 1)).toBe(true);
  });

  test("continues after the existing partitions", () => {
    const image = racked(null, null, null);
    const existing = [[2, 3]];
    const added = placed(image, { partitionCount: 3, replicationFactor: 2, existing });
    expect(added).toEqual([
      [3, 1],
      [1, 2],
      [2, 3],
    ]);
  });

  test("ignores brokers in controlled shutdown", () => {
    const image = racked(null, null);
    const registered = [...image.brokers.values()].map((broker) => ({
      ...broker,
      isInControlledShutdown: broker.brokerId === 1,
    }));
    const leaving = { ...image, brokers: new Map(registered.map((each) => [each.brokerId, each])) };
    expect(placed(leaving, { partitionCount: 4 }).flat()).toEqual([2, 2, 2, 2]);
    expect(place(leaving, { replicationFactor: 2 })).toMatch(/^The target replication factor of 2/);
  });

  test("uses a broker that has completed its controlled shutdown as a follower", () => {
    const image = fenced(racked(null, null), 1);
    const stopped = { ...image.brokers.get(1)!, isInControlledShutdown: true };
    const brokers = new Map([...image.brokers, [1, stopped]]);
    expect(placed({ ...image, brokers }, { replicationFactor: 2 })).toEqual([[2, 1]]);
  });

  test("fails with Kafka's message if no broker is active", () => {
    expect(place(fenced(racked(null), 1), {})).toBe(
      "All brokers are currently fenced, or have all their log directories cordoned.",
    );
  });
});
