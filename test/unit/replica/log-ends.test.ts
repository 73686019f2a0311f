import { expect, test } from "vitest";
import { ZERO_UUID } from "../../../src/base/ids.ts";
import { logEndOf } from "../../../src/replica/partition/log-ends.ts";
import { batchOf, CLIENT, logWorld } from "../storage/support/log-world.ts";

const PARTITION = { topicId: ZERO_UUID, partitionIndex: 0 };

test.each([1, Infinity])(
  "a log reports no batch to an election before it is safe (flush.messages=%d)",
  async (flushMessages) => {
    const log = await logWorld().open({ flushMessages });
    log.append(batchOf(2), { ...CLIENT, leaderEpoch: 1 });
    await log.flush();
    log.append(batchOf(1), { ...CLIENT, leaderEpoch: 2 });
    expect(logEndOf(PARTITION, { log, highWatermark: 0 })).toMatchObject({
      lastEpoch: 1,
      endOffset: 2,
    });
    await log.flush();
    expect(logEndOf(PARTITION, { log, highWatermark: 0 })).toMatchObject({
      lastEpoch: 2,
      endOffset: 3,
    });
  },
);
