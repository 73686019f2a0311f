import { expect, test } from "vitest";
import { MAX_ENTRIES } from "../../../../src/protocol/codec/limits.ts";
import { decodeSubscription } from "../../../../src/server/group/consumer/embedded-protocol.ts";
import { subscribedTopicsOf } from "../../../../src/server/group/shard/classic-group.ts";

test.each([
  ["classic", subscribedTopicsOf],
  ["consumer", (bytes: Buffer) => decodeSubscription(bytes)?.topics],
])(
  "a %s group reads no subscription with more entries than a request may have",
  (_type, topicsOf) => {
    expect(topicsOf(subscription(MAX_ENTRIES))?.length).toBe(MAX_ENTRIES);
    expect(topicsOf(subscription(MAX_ENTRIES + 1))?.length).toBeUndefined();
  },
);

/** Encodes a version 0 subscription to topics with empty names. */
function subscription(topicCount: number): Buffer {
  const bytes = Buffer.alloc(2 + 4 + 2 * topicCount + 4);
  bytes.writeInt32BE(topicCount, 2);
  return bytes;
}
