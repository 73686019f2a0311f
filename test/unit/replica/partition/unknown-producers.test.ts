import { describe, expect, test } from "vitest";
import type { LeaderAssignment } from "../../../../src/replica/partition/assignments.ts";
import {
  ABANDONED_AFTER_MS,
  MAX_WAITING_PRODUCERS,
  UnknownProducers,
} from "../../../../src/replica/partition/unknown-producers.ts";
import { batch, LOG_CONFIG, Node } from "../support.ts";

const PRODUCER_ID_POSITION = 43;
const ALL = { requiredAcks: -1, origin: "client" } as const;
const RETRIABLE = expect.objectContaining({ errorName: "NOT_ENOUGH_REPLICAS" }) as Error;
const OUT_OF_ORDER = expect.objectContaining({
  errorName: "OUT_OF_ORDER_SEQUENCE_NUMBER",
}) as Error;

function batchAt(baseSequence: number, producerId = 9, producerEpoch = 0): Buffer {
  return batch(1, { producerId, producerEpoch, baseSequence });
}

/** Sends a batch three times, and returns whether each attempt was admitted. */
function threeAttempts(producers: UnknownProducers, sent: Buffer, nowMs = 0): boolean[] {
  return [1, 2, 3].map(() => producers.admit(sent, nowMs));
}

test("admits only the lowest batch of a producer, and only its third attempt", () => {
  const producers = new UnknownProducers();
  expect(producers.admit(batchAt(5), 0)).toBe(false);
  expect(producers.admit(batchAt(5), ABANDONED_AFTER_MS)).toBe(false);
  expect(threeAttempts(producers, batchAt(6), ABANDONED_AFTER_MS)).not.toContain(true);
  expect(producers.admit(batchAt(5, 10), ABANDONED_AFTER_MS)).toBe(false);
  expect(producers.admit(batchAt(5), 2 * ABANDONED_AFTER_MS)).toBe(true);
});

test.each([
  ["a lower sequence number", () => batchAt(4), 0],
  ["a new epoch", () => batchAt(5, 9, 1), 0],
  ["a later batch once the lowest was abandoned", () => batchAt(6), ABANDONED_AFTER_MS + 1],
])("restarts the count for %s", (_what, next, afterMs) => {
  const producers = new UnknownProducers();
  producers.admit(batchAt(5), 0);
  expect(threeAttempts(producers, next(), afterMs)).toEqual([false, false, true]);
});

test("tracks a limited number of producers, and rejects others until an entry is free", () => {
  const producers = new UnknownProducers();
  const reused = batchAt(1);
  for (let id = 0; id < MAX_WAITING_PRODUCERS; id += 1) {
    reused.writeBigInt64BE(BigInt(id), PRODUCER_ID_POSITION);
    producers.admit(reused, 0);
  }
  const further = batchAt(1, MAX_WAITING_PRODUCERS);
  expect(threeAttempts(producers, further)).not.toContain(true);
  producers.forget(0);
  expect(threeAttempts(producers, further)).toEqual([false, false, true]);
});

test("the kafka profile accepts any first sequence number, unless sequence numbers restart", async () => {
  const partition = await new Node(undefined, { acceptsAnyFirstSequence: true }).lead();
  expect(partition.append(batchAt(5), ALL).baseOffset).toBe(0);
  const restarting = { ...ALL, restartsSequence: true };
  expect(() => partition.append(batchAt(5, 10), restarting)).toThrow(OUT_OF_ORDER);
});

// The leader has no sign of a recreated topic, a replaced disk or an abandoned first batch.
describe.each<[string, Partial<LeaderAssignment>]>([
  ["in the first leader epoch", { leaderEpoch: 0 }],
  ["after a change that may lose records", {}],
  ["after a change that cannot lose records", { config: { ...LOG_CONFIG, flushMessages: 1 } }],
])("a leader %s", (_when, assignment) => {
  test("lets a producer continue whose earlier batches never arrive", async () => {
    const partition = await new Node().lead(assignment);
    for (const sequence of [7, 8, 7, 8]) {
      expect(() => partition.append(batchAt(sequence), ALL)).toThrow(RETRIABLE);
    }
    expect(partition.append(batchAt(7), ALL).baseOffset).toBe(0);
    expect(partition.append(batchAt(8), ALL).baseOffset).toBe(1);
  });

  test("does not let later batches overtake the first, however late it is", async () => {
    const node = new Node();
    const partition = await node.lead(assignment);
    for (const sequence of [1, 2, 3, 4]) {
      expect(() => partition.append(batchAt(sequence), ALL)).toThrow(RETRIABLE);
      node.clock.advanceSync(30_000);
    }
    expect(partition.append(batchAt(0), ALL).baseOffset).toBe(0);
    expect(partition.append(batchAt(1), ALL).baseOffset).toBe(1);
  });
});

test("a second batch does not overtake a first one that is always rejected below min ISR", async () => {
  const node = new Node();
  const assignment = { replicas: [1, 2], minInsyncReplicas: 2 };
  const partition = await node.lead({ ...assignment, isr: [1, 2] });
  for (const partitionEpoch of [1, 3, 5]) {
    await node.lead({ ...assignment, isr: [1], partitionEpoch });
    expect(() => partition.append(batchAt(0), ALL)).toThrow(RETRIABLE);
    await node.lead({ ...assignment, isr: [1, 2], partitionEpoch: partitionEpoch + 1 });
    expect(() => partition.append(batchAt(1), ALL)).toThrow(RETRIABLE);
  }
  expect(partition.append(batchAt(0), ALL).baseOffset).toBe(0);
});
