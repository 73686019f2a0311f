import { expect, test } from "vitest";
import {
  ABANDONED_AFTER_MS,
  EARLIER_BATCH_WAIT_MS as WAIT_MS,
  MAX_WAITING_PRODUCERS,
  UnknownProducers,
} from "../../../../src/replica/partition/unknown-producers.ts";
import { batch, Node } from "../support.ts";

const ALL = { requiredAcks: -1, origin: "client" } as const;
const RETRIABLE = expect.objectContaining({ errorName: "NOT_ENOUGH_REPLICAS" }) as Error;

function batchAt(baseSequence: number, producerId = 9, producerEpoch = 0): Buffer {
  return batch(1, { producerId, producerEpoch, baseSequence });
}

test("admits only the lowest batch of a producer, and only after the wait", () => {
  const producers = new UnknownProducers();
  expect(producers.admit(batchAt(5), 0)).toBe(false);
  expect(producers.admit(batchAt(5), WAIT_MS - 1)).toBe(false);
  expect(producers.admit(batchAt(6), WAIT_MS)).toBe(false);
  expect(producers.admit(batchAt(5, 10), WAIT_MS)).toBe(false);
  expect(producers.admit(batchAt(5), WAIT_MS)).toBe(true);
});

test.each([
  ["a lower sequence number", () => batchAt(4), 0],
  ["a new epoch", () => batchAt(5, 9, 1), 0],
  ["a later batch once the lowest was abandoned", () => batchAt(6), ABANDONED_AFTER_MS],
])("restarts the wait for %s", (_what, next, afterMs) => {
  const producers = new UnknownProducers();
  producers.admit(batchAt(5), 0);
  expect(producers.admit(next(), afterMs + WAIT_MS)).toBe(false);
  expect(producers.admit(next(), afterMs + 2 * WAIT_MS)).toBe(true);
});

test("tracks a limited number of producers, and blocks none beyond it", () => {
  const producers = new UnknownProducers();
  for (let id = 0; id < MAX_WAITING_PRODUCERS; id += 1) producers.admit(batchAt(1, id), 0);
  expect(producers.admit(batchAt(1, MAX_WAITING_PRODUCERS), 0)).toBe(true);
  expect(producers.admit(batchAt(1, MAX_WAITING_PRODUCERS), ABANDONED_AFTER_MS + 1)).toBe(false);
});

test.each([
  ["an empty log", 0, 0],
  ["a log with other producers' records", 3, 0],
  ["a log whose start was deleted", 3, 2],
])("a second batch does not overtake the first in %s", async (_what, count, startOffset) => {
  const partition = await new Node().lead();
  for (let id = 0; id < count; id += 1) partition.append(batchAt(0, id), ALL);
  await partition.log.advanceLogStartOffset(startOffset);
  expect(() => partition.append(batchAt(1), ALL)).toThrow(RETRIABLE);
  expect(partition.append(batchAt(0), ALL).baseOffset).toBe(count);
  expect(partition.append(batchAt(1), ALL).baseOffset).toBe(count + 1);
});

test("a producer whose earlier batches are gone continues after the wait", async () => {
  const node = new Node();
  const partition = await node.lead();
  expect(() => partition.append(batchAt(7), ALL)).toThrow(RETRIABLE);
  node.clock.advanceSync(WAIT_MS);
  expect(partition.append(batchAt(7), ALL).baseOffset).toBe(0);
  expect(partition.append(batchAt(8), ALL).baseOffset).toBe(1);
});

test("the wait restarts if the first batch may have been rejected below min ISR", async () => {
  const node = new Node();
  const assignment = { replicas: [1, 2], minInsyncReplicas: 2 };
  const partition = await node.lead({ ...assignment, isr: [1, 2] });
  expect(() => partition.append(batchAt(1), ALL)).toThrow(RETRIABLE);
  await node.lead({ ...assignment, isr: [1], partitionEpoch: 1 });
  node.clock.advanceSync(WAIT_MS);
  expect(() => partition.append(batchAt(0), ALL)).toThrow(RETRIABLE);
  await node.lead({ ...assignment, isr: [1, 2], partitionEpoch: 2 });
  expect(() => partition.append(batchAt(1), ALL)).toThrow(RETRIABLE);
  expect(partition.append(batchAt(0), ALL).baseOffset).toBe(0);
});
