import { expect, test } from "vitest";
import { ignore } from "../../../src/base/ignore.ts";
import { buildBatch } from "../../../src/protocol/records/batch-builder.ts";
import { Delivery } from "../../../src/raft/delivery.ts";
import { ManualClock, settle } from "../../support/manual-clock.ts";

test("delivery continues after a snapshot overtakes a former leader's own batch", async () => {
  const delivery = new Delivery({
    clock: new ManualClock(),
    read: ({ offset }) => {
      const records = buildBatch({ records: [{ key: null, value: Buffer.of(1) }], timestampMs: 0 });
      records.writeBigInt64BE(BigInt(offset));
      return Promise.resolve({ records, nextOffset: offset + 1 });
    },
    readSnapshot: () => Promise.resolve({ timestampMs: 0, voters: [] }),
    onDelivered: ignore,
    onUnreadable: ignore,
  });
  const delivered: string[] = [];
  await delivery.start({
    onCommitted: (batches) => delivered.push(...batches.map((each) => `batch ${each.baseOffset}`)),
    onSnapshot: ({ endOffset }) => delivered.push(`snapshot ${endOffset}`),
    onLeaderChange: ignore,
    onFailure: ignore,
  });
  const own = { baseOffset: 2, lastOffset: 2, leaderEpoch: 1, timestampMs: 0, records: [] };
  const { committed } = delivery.trackAppend(own);
  delivery.commit(3);
  delivery.run();

  // The read of the first batch is still in flight.
  delivery.leadershipLost();
  delivery.beginAt({ endOffset: 5, epoch: 2 });
  delivery.commit(6);
  await settle();
  expect(delivered).toEqual(["batch 0", "snapshot 5", "batch 5"]);
  await committed;
});
