import { mkdtempSync, rmSync, truncateSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { LogCopy } from "../../../src/timeline/log-copy.ts";
import { buildBatch } from "../../../src/protocol/records/batch-builder.ts";
import { batchBaseOffset, stampBatch } from "../../../src/protocol/records/batch.ts";
import { buildMarkerBatch } from "../../../src/protocol/records/marker-batch.ts";

const PARTITION = { topic: "t", topicId: "id", partition: 0, logStartOffset: 0 };

function data(producerId?: number): Buffer {
  const producer = { producerId: producerId ?? -1, producerEpoch: 0, baseSequence: 0 };
  const records = [{ key: null, value: Buffer.from("value") }];
  return buildBatch({
    records,
    timestampMs: 1,
    isTransactional: producerId !== undefined,
    ...producer,
  });
}

function marker(producerId: number, isCommit: boolean): Buffer {
  return buildMarkerBatch({ producerId, producerEpoch: 0, coordinatorEpoch: 0, isCommit }, 1);
}

function setUp(...batches: Buffer[]) {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-log-copy-"));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  for (const [offset, batch] of batches.entries()) stampBatch(batch, 0, offset, 0);
  const path = join(directory, "copy");
  return { path, copy: new LogCopy(path), batches };
}

test("labels each batch with the outcome of its transaction as of the end offset", () => {
  const { copy, batches } = setUp(
    ...[data(1), data(2), data(), data(1), marker(1, false)],
    ...[data(1), marker(2, true), marker(1, true), data(1), marker(1, true)],
  );
  expect(copy.append(Buffer.concat(batches.slice(0, 3)), 9)).toBe(3);
  expect(copy.append(Buffer.concat(batches.slice(3)), 9)).toBe(9);
  const log = copy.finish({ ...PARTITION, endOffset: 9 });
  expect(Array.from(log.batches(), ({ transaction }) => transaction)).toEqual([
    ...["aborted", "committed", null, "aborted", null],
    ...["committed", null, null, "open"],
  ]);
  expect(log.openTransactions).toEqual([{ producerId: 1, producerEpoch: 0, firstOffset: 8 }]);
});

test("leaves out the incomplete batch at the end of a response", () => {
  const { copy, batches } = setUp(data(), data());
  expect(copy.append(Buffer.concat(batches).subarray(0, -1), 2)).toBe(1);
  const log = copy.finish({ ...PARTITION, endOffset: 2 });
  expect(Array.from(log.batches(), ({ batch }) => batchBaseOffset(batch))).toEqual([0]);
});

test("throws rather than omit batches", () => {
  const { copy, batches, path } = setUp(data());
  copy.append(Buffer.concat(batches), 1);
  truncateSync(path, 20);
  expect(() => [...copy.finish({ ...PARTITION, endOffset: 1 }).batches()]).toThrow("truncated");
});
