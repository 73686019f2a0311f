import { expect, test } from "vitest";
import { batchRecordCount } from "../../../../src/protocol/records/batch.ts";
import { BatchInProgress } from "../../../../src/server/coordinator/batch-in-progress.ts";

test("a command may have more records than a function call has arguments", () => {
  const record = { key: Buffer.alloc(1), value: null };
  const records = Array.from({ length: 150_000 }, () => record);
  const batch = new BatchInProgress(0, 10_000_000);
  const outcome = { records, replies: [], effects: [], timers: [], onRejected: null };
  batch.add({ command: null, ticket: null, timerKey: null }, outcome, records);
  expect(batchRecordCount(batch.build(0, "none")!)).toBe(records.length);
});
