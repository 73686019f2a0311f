import { readFileSync } from "node:fs";
import { gunzipSync } from "node:zlib";
import { describe, expect, test } from "vitest";
import { type Uuid, ZERO_UUID } from "../../../../src/base/ids.ts";
import { toWideInt64 } from "../../../../src/base/int64.ts";
import { KafkaError } from "../../../../src/protocol/errors/kafka-error.ts";
import { offsetCommitValue } from "../../../../src/protocol/messages/internal/group-offsets.ts";
import { decodeValue } from "../../../../src/server/coordinator/versioned-record.ts";
import {
  decodeGroupRecord,
  encodeGroupRecord,
  type GroupRecord,
} from "../../../../src/server/group/shard/records.ts";
import { subscribedTopicsOf } from "../../../../src/server/group/shard/classic-group.ts";
import { ALL_ON } from "../../../../src/server/config/switches.ts";

interface Vector {
  readonly name: string;
  readonly version: number;
  readonly variant: string;
  readonly json: Readonly<Record<string, unknown>>;
  readonly prefixedHex: string;
}

const directory = process.env["HOLDFAST_GOLDEN_DIR"] ?? "test/golden/vectors";

function vectors(file: string, name: string): Vector[] {
  return gunzipSync(readFileSync(`${directory}/${file}`))
    .toString()
    .split("\n")
    .filter((line) => line !== "")
    .map((line) => JSON.parse(line) as Vector)
    .filter((vector) => vector.name === name);
}

const OFFSET: GroupRecord = {
  kind: "offset",
  groupId: "g",
  topic: "t",
  partitionIndex: 3,
  value: {
    offset: 7,
    leaderEpoch: 2,
    metadata: "m",
    commitTimestampMs: 11,
    expireTimestampMs: null,
    topicId: ZERO_UUID,
  },
};

describe("__consumer_offsets records", () => {
  test("encodes keys byte for byte as Kafka does", () => {
    for (const { json, prefixedHex } of vectors("internal-records.jsonl.gz", "OffsetCommitKey")) {
      if (!prefixedHex.startsWith("0001")) continue;
      const { group, topic, partition } = json as {
        group: string;
        topic: string;
        partition: number;
      };
      const record = { ...OFFSET, groupId: group, topic, partitionIndex: partition };
      expect(encodeGroupRecord(record).key.toString("hex")).toBe(prefixedHex);
    }
    for (const { json, prefixedHex } of vectors("internal-records.jsonl.gz", "GroupMetadataKey")) {
      const record: GroupRecord = { kind: "group", groupId: json["group"] as string, value: null };
      expect(encodeGroupRecord(record).key.toString("hex")).toBe(prefixedHex);
    }
  });

  test("round-trips Kafka's values byte for byte in the versions that we write", () => {
    let count = 0;
    const check = (key: Buffer, prefixedHex: string): void => {
      const value = Buffer.from(prefixedHex, "hex");
      let record: GroupRecord | null;
      try {
        record = decodeGroupRecord(key, value);
      } catch (error) {
        // Vectors with unsafe integers or unknown tags must be rejected rather than misread.
        expect(error).toBeInstanceOf(KafkaError);
        return;
      }
      count += 1;
      expect(encodeGroupRecord(record!, ALL_ON).value!.toString("hex")).toBe(prefixedHex);
    };
    const { key: offsetKey } = encodeGroupRecord(OFFSET);
    for (const vector of vectors("internal-records.jsonl.gz", "OffsetCommitValue")) {
      const isWritten =
        (vector.version === 4 && !vector.variant.endsWith("Tags")) ||
        (vector.version === 1 && vector.json["expireTimestamp"] !== "-1");
      if (isWritten) check(offsetKey, vector.prefixedHex);
    }
    const { key: groupKey } = encodeGroupRecord({ kind: "group", groupId: "g", value: null });
    for (const vector of vectors("internal-records.jsonl.gz", "GroupMetadataValue")) {
      if (vector.version === 3) check(groupKey, vector.prefixedHex);
    }
    expect(count).toBeGreaterThanOrEqual(12);
  });

  test("decodes every offset value version that Kafka has written", () => {
    const { key } = encodeGroupRecord(OFFSET);
    const versions = new Set<number>();
    for (const vector of vectors("internal-records.jsonl.gz", "OffsetCommitValue")) {
      const { offset, commitTimestamp, metadata } = vector.json;
      if (!Number.isSafeInteger(Number(commitTimestamp))) continue;
      const record = decodeGroupRecord(key, Buffer.from(vector.prefixedHex, "hex"));
      expect(record!.value).toMatchObject({
        offset: toWideInt64(BigInt(String(offset))),
        commitTimestampMs: Number(commitTimestamp),
        metadata,
      });
      versions.add(vector.version);
    }
    expect([...versions].sort()).toEqual([0, 1, 2, 3, 4]);
  });

  test("stores both an expiry and a topic id, in a value that Kafka's schema can read", () => {
    const topicId = "AAAAAAAAAAAAAAAAAAAABw" as Uuid;
    const record = { ...OFFSET, value: { ...OFFSET.value!, expireTimestampMs: 99n, topicId } };
    const { key, value } = encodeGroupRecord(record);
    expect(decodeGroupRecord(key, value)).toEqual(record);
    expect(decodeValue(offsetCommitValue, value!)).toMatchObject({ offset: 7, topicId });
  });

  test("writes offsets as version 4, or 1 with an expiry in the kafka profile, and groups as version 3", () => {
    expect(encodeGroupRecord(OFFSET).value!.readInt16BE()).toBe(4);
    const expiring: GroupRecord = {
      ...OFFSET,
      value: { ...OFFSET.value!, expireTimestampMs: 99n },
    };
    const { key, value } = encodeGroupRecord(expiring, ALL_ON);
    expect(value!.readInt16BE()).toBe(1);
    expect(decodeGroupRecord(key, value)).toMatchObject({
      value: { offset: 7, expireTimestampMs: 99n },
    });
    const group = encodeGroupRecord({
      kind: "group",
      groupId: "g",
      value: {
        protocolType: "",
        generation: 0,
        protocol: null,
        leader: null,
        currentStateTimestamp: 5,
        members: [],
      },
    });
    expect(group.value!.readInt16BE()).toBe(3);
  });

  test("round-trips tombstones as null values", () => {
    const { key, value } = encodeGroupRecord({ ...OFFSET, value: null });
    expect(value).toBeNull();
    expect(decodeGroupRecord(key, null)).toMatchObject({ kind: "offset", value: null });
  });

  test("ignores keys of other types and rejects malformed ones", () => {
    expect(decodeGroupRecord(Buffer.from([0, 17, 0, 0]), null)).toBeNull();
    expect(decodeGroupRecord(Buffer.alloc(0), null)).toBeNull();
    expect(() => decodeGroupRecord(Buffer.from([0, 2, 0, 9]), null)).toThrow(KafkaError);
  });
});

describe("subscriptions", () => {
  test("parses the topics from every version that Kafka writes", () => {
    const all = vectors("consumer-protocol.jsonl.gz", "ConsumerProtocolSubscription");
    expect(all.length).toBeGreaterThan(10);
    for (const { json, prefixedHex } of all) {
      expect(subscribedTopicsOf(Buffer.from(prefixedHex, "hex"))).toEqual(json["topics"]);
    }
  });

  test("returns null for malformed metadata", () => {
    for (const bytes of [
      [],
      [0, 0],
      [0, 0, 0, 0, 0, 1],
      [0, 0, 0, 0, 0, 1, 0, 9, 65],
      [255, 255, 0, 0, 0, 0],
    ]) {
      expect(subscribedTopicsOf(Buffer.from(bytes))).toBeNull();
    }
    expect(subscribedTopicsOf(Buffer.from([0, 0, 127, 255, 255, 255]))).toBeNull();
  });
});
