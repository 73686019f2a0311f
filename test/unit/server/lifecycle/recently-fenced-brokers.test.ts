import { expect, test } from "vitest";
import { metadataRecord } from "../../../../src/server/controller/core/controller.ts";
import { EMPTY_IMAGE, type MetadataImage } from "../../../../src/server/metadata/image.ts";
import type { MetadataDelta } from "../../../../src/server/metadata/image-builder.ts";
import { RecentlyFencedBrokers } from "../../../../src/server/lifecycle/recently-fenced-brokers.ts";
import { apply, clusterOf } from "../controller/cluster-image.ts";

test("tracks a broker for five seconds after it is fenced, unless it was fenced before startup", () => {
  let nowMs = 1_000;
  let previous = EMPTY_IMAGE;
  let listener: (image: MetadataImage, delta: MetadataDelta) => void = () => undefined;
  const subscribe = (given: typeof listener) => {
    listener = given;
    return () => undefined;
  };
  const recentlyFenced = new RecentlyFencedBrokers({ subscribe }, { nowMs: () => nowMs });
  const publish = (image: MetadataImage): void => {
    listener(image, { previous } as MetadataDelta);
    previous = image;
  };
  const all = clusterOf(1, 2, 3);
  const change = (type: "fenceBroker" | "unfenceBroker", image: MetadataImage, id: number) =>
    apply(image, [metadataRecord(type, { id, epoch: image.brokers.get(id)!.brokerEpoch })]);
  const without2 = change("fenceBroker", all, 2);
  const without2And3 = change("fenceBroker", without2, 3);

  publish(without2);
  expect(recentlyFenced.has(2)).toBe(false);
  publish(without2And3);
  expect([1, 2, 3].filter((id) => recentlyFenced.has(id))).toEqual([3]);
  nowMs += 4_999;
  publish(without2And3);
  expect(recentlyFenced.has(3)).toBe(true);
  nowMs += 1;
  expect(recentlyFenced.has(3)).toBe(false);

  publish(change("unfenceBroker", without2And3, 3));
  publish(without2And3);
  expect(recentlyFenced.has(3)).toBe(true);
});
