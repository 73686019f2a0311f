import { describe, expect, test } from "vitest";
import type { BrokerImage, MetadataImage } from "../../../../src/server/metadata/image.ts";
import { rackAwareSelector } from "../../../../src/server/api/read-replicas.ts";

const RACKS = { 1: "a", 2: "b", 3: "b", 4: "b", 5: "b" };

/** Broker 4 is fenced, and broker 5 has no PLAINTEXT listener. */
const image = {
  brokers: new Map(
    Object.entries(RACKS).map(([id, rack]) => {
      const name = id === "5" ? "INSIDE" : "PLAINTEXT";
      const broker = { brokerId: Number(id), rack, isFenced: id === "4", endPoints: [{ name }] };
      return [Number(id), broker as unknown as BrokerImage];
    }),
  ),
} as unknown as MetadataImage;

const at = (brokerId: number, receivedOffset = 10) => ({ brokerId, receivedOffset });

function chosenFor(rackId: string, followers: readonly { brokerId: number }[], leaderId = 1) {
  const choice = rackAwareSelector(image, leaderId, { rackId, listenerName: "PLAINTEXT" });
  return choice?.(followers.map((each) => ({ receivedOffset: 10, ...each }))) ?? null;
}

describe("rackAwareSelector (KIP-392)", () => {
  test.each([
    ["picks the follower in the consumer's rack", "b", [at(2)], 2],
    ["picks the most caught-up follower", "b", [at(2, 12), at(3, 11)], 2],
    ["breaks a tie by the higher broker id", "b", [at(2), at(3)], 3],
    ["picks none if the consumer has no rack", "", [at(2)], null],
    ["picks none from another rack", "c", [at(2), at(3)], null],
    ["skips fenced and unreachable followers", "b", [at(4), at(5)], null],
  ])("%s", (_name, rackId, followers, chosen) => {
    expect(chosenFor(rackId, followers)).toBe(chosen);
  });

  test("keeps the consumer on the leader if the leader is in its rack", () => {
    expect(chosenFor("b", [at(2)], 3)).toBeNull();
  });
});
