import { exactInt64, int32, int64, message, string, uuid, wideInt64 } from "../../codec/schema.ts";

/** Kafka's OffsetCommitKey. */
export const offsetCommitKey = message(
  "OffsetCommitKey",
  { apiKey: 1, versions: "0" },
  { group: string(), topic: string(), partition: int32() },
);

/** Kafka's OffsetCommitValue. */
export const offsetCommitValue = message(
  "OffsetCommitValue",
  { apiKey: 1, versions: "0-4", flexible: "4+" },
  {
    offset: wideInt64(),
    leaderEpoch: int32({ versions: "3+", default: -1, ignorable: true }),
    metadata: string(),
    commitTimestamp: int64(),
    expireTimestamp: exactInt64({ versions: "1", default: -1n, ignorable: true }),
    topicId: uuid({ versions: "4+", ignorable: true, tag: 0 }),
  },
);
