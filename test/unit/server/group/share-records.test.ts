import { expect, test } from "vitest";
import { partitionKey } from "../../../../src/server/group/shard/partition-keys.ts";
import {
  decodeGroupRecord,
  encodeGroupRecord,
} from "../../../../src/server/group/shard/records.ts";
import type { ShareGroupChange } from "../../../../src/server/group/shard/share-group.ts";
import { idOf } from "./support/consumer-world.ts";

const SECOND = new Set([partitionKey(idOf("topic"), 1)]);

/** Records of the group "g", with the bytes that Kafka 4.4.0's generated classes write for them. */
const RECORDS: { change: ShareGroupChange; key: string; value: string }[] = [
  {
    change: {
      kind: "member",
      memberId: "m",
      value: { rackId: "r", clientId: "c", clientHost: "/h", topicNames: new Set(["a", "b"]) },
    },
    key: "000a00016700016d",
    value: "000002720263032f68030261026200",
  },
  {
    change: { kind: "epoch", value: { epoch: 3, metadataHash: 1n - 2n ** 63n } },
    key: "000b000167",
    value: "000000000003800000000000000100",
  },
  {
    change: { kind: "targetMetadata", value: { assignmentEpoch: 3, assignmentTimestamp: 9 } },
    key: "000c000167",
    value: "0000000000030100080000000000000009",
  },
  {
    change: { kind: "targetAssignment", memberId: "m", value: SECOND },
    key: "000d00016700016d",
    value: "000002b68a627000000000000000000000000002000000010000",
  },
  {
    change: {
      kind: "currentAssignment",
      memberId: "m",
      value: { memberEpoch: 3, previousMemberEpoch: 2, assigned: SECOND },
    },
    key: "000e00016700016d",
    value: "000000000003000000020002b68a627000000000000000000000000002000000010000",
  },
  {
    change: {
      kind: "statePartitions",
      value: {
        initializing: new Set([partitionKey(idOf("topic"), 2)]),
        initialized: SECOND,
        deleting: new Set([idOf("other")]),
        topicNames: new Map([
          [idOf("topic"), "topic"],
          [idOf("other"), "other"],
        ]),
      },
    },
    key: "000f000167",
    value:
      "000002b68a627000000000000000000000000006746f70696302000000020002b68a627000000000000000000000000006746f70696302000000010002a2d85eac000000000000000000000000066f746865720000",
  },
];

test.each(RECORDS)("the record $change.kind has Kafka's bytes", ({ change, key, value }) => {
  const encoded = encodeGroupRecord({ kind: "share", groupId: "g", change });
  expect([encoded.key.toString("hex"), encoded.value!.toString("hex")]).toEqual([key, value]);
  expect(decodeGroupRecord(encoded.key, encoded.value)).toMatchObject({ groupId: "g", change });
  expect(decodeGroupRecord(encoded.key, null)).toMatchObject({
    change: { kind: change.kind, value: null },
  });
});
