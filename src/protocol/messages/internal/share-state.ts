import { array, int16, int32, int64, int8, message, string, uuid } from "../../codec/schema.ts";

const keyFields = { groupId: string(), topicId: uuid(), partition: int32() };

/** The fields of Kafka's StateBatch. */
export const stateBatch = {
  firstOffset: int64(),
  lastOffset: int64(),
  deliveryState: int8(),
  deliveryCount: int16(),
};

/** Kafka's ShareSnapshotKey. */
export const shareSnapshotKey = message(
  "ShareSnapshotKey",
  { apiKey: 0, versions: "0" },
  keyFields,
);

/** Kafka's ShareSnapshotValue. */
export const shareSnapshotValue = message(
  "ShareSnapshotValue",
  { apiKey: 0, versions: "0", flexible: "0+" },
  {
    snapshotEpoch: int32(),
    stateEpoch: int32(),
    leaderEpoch: int32(),
    startOffset: int64(),
    deliveryCompleteCount: int32({ default: -1, tag: 0 }),
    createTimestamp: int64(),
    writeTimestamp: int64(),
    stateBatches: array(stateBatch),
  },
);

/** Kafka's ShareUpdateKey. */
export const shareUpdateKey = message("ShareUpdateKey", { apiKey: 1, versions: "0" }, keyFields);

/** Kafka's ShareUpdateValue. */
export const shareUpdateValue = message(
  "ShareUpdateValue",
  { apiKey: 1, versions: "0", flexible: "0+" },
  {
    snapshotEpoch: int32(),
    leaderEpoch: int32(),
    startOffset: int64(),
    deliveryCompleteCount: int32({ default: -1, tag: 0 }),
    stateBatches: array(stateBatch),
  },
);
