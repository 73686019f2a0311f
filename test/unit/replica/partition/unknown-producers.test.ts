import { describe, expect, test } from "vitest";
import { SINGLE_NODE } from "../../../../src/replica/manager.ts";
import type { LeaderAssignment } from "../../../../src/replica/partition/assignments.ts";
import {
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

test.each([
  ["the retry of a single batch", [5, 5]],
  ["the oldest of several batches in flight", [5, 6, 7, 5]],
  ["an older batch that first went to another broker", [6, 7, 5]],
  ["the next batch once the client has abandoned the oldest", [5, 6, 7, 6]],
])("admits %s, and nothing before it", (_what, sequences) => {
  const producers = new UnknownProducers();
  const admitted = sequences.map((sequence) => producers.admit(batchAt(sequence), "a"));
  expect(admitted.indexOf(true)).toBe(sequences.length - 1);
});

test.each([
  ["another producer", batchAt(5, 10), "a"],
  ["another epoch", batchAt(5, 9, 1), "a"],
  ["another connection", batchAt(5), "b"],
])("does not take a batch of %s for a retry", (_what, next, connectionId) => {
  const producers = new UnknownProducers();
  producers.admit(batchAt(5), "a");
  expect(producers.admit(next, connectionId)).toBe(false);
  expect(producers.admit(next, connectionId)).toBe(true);
});

test("tracks a limited number of producers, and evicts the oldest", () => {
  const producers = new UnknownProducers();
  const reused = batchAt(1);
  for (let id = 0; id <= MAX_WAITING_PRODUCERS; id += 1) {
    reused.writeBigInt64BE(BigInt(id), PRODUCER_ID_POSITION);
    producers.admit(reused, "a");
  }
  expect([1, 0, 0].map((id) => producers.admit(batchAt(1, id), "a"))).toEqual([true, false, true]);
});

test("a late copy of a second batch does not overtake the first", async () => {
  const partition = await new Node().lead();
  for (const connectionId of ["a", "b", "c"]) {
    expect(() => partition.append(batchAt(1), { ...ALL, connectionId })).toThrow(RETRIABLE);
  }
  expect(partition.append(batchAt(0), ALL).baseOffset).toBe(0);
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
    for (const sequence of [7, 8]) {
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

test("a later batch does not overtake the oldest one whose retry is rejected without a lease", async () => {
  let holdsLease = true;
  const node = new Node({ ...SINGLE_NODE, holdsLease: () => holdsLease });
  const partition = await node.lead({ replicas: [1, 2], isr: [1, 2], isElectableElsewhere: true });
  for (const sequence of [7, 8]) {
    expect(() => partition.append(batchAt(sequence), ALL)).toThrow(RETRIABLE);
  }
  holdsLease = false;
  expect(() => partition.append(batchAt(7), ALL)).toThrow(
    expect.objectContaining({ errorName: "NOT_LEADER_OR_FOLLOWER" }) as Error,
  );
  holdsLease = true;
  expect(() => partition.append(batchAt(8), ALL)).toThrow(RETRIABLE);
  expect(partition.append(batchAt(7), ALL).baseOffset).toBe(0);
});
