import { expect, test } from "vitest";
import { MAX_ENTRIES } from "../../../../src/protocol/codec/limits.ts";
import { writeTxnMarkersHandler } from "../../../../src/server/api/handlers/27-write-txn-markers.ts";
import { MAX_TRANSACTIONS_PER_REQUEST } from "../../../../src/server/transaction/request-size.ts";
import { callBytes } from "../coordinator/support/handler-calls.ts";
import { PRODUCER, TransactionWorld } from "./support/transaction-world.ts";

const zeros = (length: number): number[] => Array.from({ length }, () => 0);

test.each([3, 5])("AddPartitionsToTxn v%i limits its partitions", async (version) => {
  const world = await new TransactionWorld().load();
  const add = (count: number) => world.addAll(PRODUCER, { missing: zeros(count) }, { version });
  // The topic and the transaction are entries too.
  expect(await add(MAX_ENTRIES - 2)).toEqual(["UNKNOWN_TOPIC_OR_PARTITION"]);
  await expect(add(MAX_ENTRIES)).rejects.toMatchObject({ kind: "too-large" });
});

test("WriteTxnMarkers limits its transactions", async () => {
  const handler = writeTxnMarkersHandler({
    writeTxnMarkers: () => Promise.resolve({ markers: [] }),
  });
  const marker = { ...PRODUCER, transactionResult: false, topics: [], coordinatorEpoch: 0 };
  const write = (count: number) =>
    callBytes(handler, 1, { markers: zeros(count).map(() => marker) });
  expect(await write(MAX_TRANSACTIONS_PER_REQUEST)).toEqual({ markers: [] });
  await expect(write(MAX_TRANSACTIONS_PER_REQUEST + 1)).rejects.toMatchObject({
    kind: "too-large",
  });
});
