import { describe, expect, test } from "vitest";
import { KafkaError } from "../../../../src/protocol/errors/kafka-error.ts";
import {
  decodeProducerSnapshot,
  encodeProducerSnapshot,
} from "../../../../src/storage/format/producer-snapshot.ts";
import { MAX_EXPIRED_IDS, ProducerState } from "../../../../src/storage/format/producer-state.ts";
import { CLIENT, batchOf } from "../support/log-world.ts";

const PRODUCER = 7;
const INT32_MAX = 2 ** 31 - 1;

interface Sent {
  readonly epoch?: number;
  readonly sequence: number;
  readonly count?: number;
}

function sent({ epoch = 0, sequence, count = 1 }: Sent, baseOffset = 0): Buffer {
  return batchOf(count, 5, {
    producerId: PRODUCER,
    producerEpoch: epoch,
    baseSequence: sequence,
    baseOffset,
  });
}

/** Returns the producer state after applying the batches, starting at offset 0. */
function stateAfter(...batches: readonly Sent[]): ProducerState {
  const state = new ProducerState();
  let offset = 0;
  for (const batch of batches) {
    state.update(sent(batch, offset), 0, 0);
    offset += batch.count ?? 1;
  }
  return state;
}

function outcome(state: ProducerState, batch: Sent): string {
  try {
    const duplicate = state.check(sent(batch), CLIENT);
    return duplicate === null ? "new" : `${duplicate.baseOffset}..${duplicate.lastOffset}`;
  } catch (error) {
    if (error instanceof KafkaError) return error.errorName;
    throw error;
  }
}

describe("ProducerState.check", () => {
  test.each<[string, readonly Sent[], Sent, string]>([
    ["accepts any first sequence from an unknown producer", [], { sequence: 17 }, "new"],
    ["accepts the next sequence", [{ sequence: 0, count: 3 }], { sequence: 3 }, "new"],
    ["rejects a sequence gap", [{ sequence: 0 }], { sequence: 2 }, "OUT_OF_ORDER_SEQUENCE_NUMBER"],
    [
      "returns the original offsets for an exact retry",
      [{ sequence: 0, count: 3 }],
      { sequence: 0, count: 3 },
      "0..2",
    ],
    [
      "does not treat the same base sequence with a different count as a retry",
      [{ sequence: 0, count: 3 }],
      { sequence: 0, count: 2 },
      "OUT_OF_ORDER_SEQUENCE_NUMBER",
    ],
    [
      "detects a retry of the fifth-last batch",
      [0, 1, 2, 3, 4].map((sequence) => ({ sequence })),
      { sequence: 0 },
      "0..0",
    ],
    [
      "rejects a retry of the sixth-last batch",
      [0, 1, 2, 3, 4, 5].map((sequence) => ({ sequence })),
      { sequence: 0 },
      "OUT_OF_ORDER_SEQUENCE_NUMBER",
    ],
    [
      "fences an older epoch",
      [{ epoch: 3, sequence: 0 }],
      { epoch: 2, sequence: 1 },
      "INVALID_PRODUCER_EPOCH",
    ],
    [
      "accepts a new epoch that starts at sequence 0",
      [{ epoch: 3, sequence: 9 }],
      { epoch: 4, sequence: 0 },
      "new",
    ],
    [
      "rejects a new epoch that starts at another sequence",
      [{ epoch: 3, sequence: 9 }],
      { epoch: 4, sequence: 10 },
      "OUT_OF_ORDER_SEQUENCE_NUMBER",
    ],
    ["wraps sequences to 0 after 2^31 - 1", [{ sequence: INT32_MAX }], { sequence: 0 }, "new"],
    [
      "accepts the sequence after a batch that spans the wraparound",
      [{ sequence: INT32_MAX - 1, count: 4 }],
      { sequence: 2 },
      "new",
    ],
    [
      "detects a retry of a batch that spans the wraparound",
      [{ sequence: INT32_MAX - 1, count: 4 }],
      { sequence: INT32_MAX - 1, count: 4 },
      "0..3",
    ],
    [
      "drops the batches of the old epoch when a new one starts",
      [{ sequence: 0 }, { epoch: 1, sequence: 0, count: 2 }],
      { epoch: 1, sequence: 0 },
      "OUT_OF_ORDER_SEQUENCE_NUMBER",
    ],
  ])("%s", (_name, before, batch, expected) => {
    expect(outcome(stateAfter(...before), batch)).toBe(expected);
  });

  test("accepts every batch without a producer id", () => {
    const state = stateAfter({ sequence: 0 });
    expect(state.check(batchOf(1), CLIENT)).toBeNull();
    state.update(batchOf(1), 0, 0);
    expect(state.statusOf(-1)).toBeNull();
  });
});

describe("producer snapshot", () => {
  test("restores each producer's epoch and last five batches", () => {
    const before = stateAfter(
      { epoch: 1, sequence: 0 },
      ...[0, 3, 6, 9, 12, 15].map((sequence) => ({ epoch: 2, sequence, count: 3 })),
    );
    const bytes = encodeProducerSnapshot(before.snapshot());
    const state = ProducerState.restore(decodeProducerSnapshot(bytes), 0);
    for (const sequence of [0, 3, 6, 9, 12, 15, 18, 21]) {
      const batch = { epoch: 2, sequence, count: 3 };
      expect(outcome(state, batch)).toBe(outcome(before, batch));
    }
    expect(outcome(state, { epoch: 2, sequence: 3, count: 3 })).toBe("4..6");
    expect(outcome(state, { epoch: 1, sequence: 5 })).toBe("INVALID_PRODUCER_EPOCH");
    expect(state.snapshot()).toEqual(before.snapshot());
  });

  test("ends with the entry that Kafka would have written", () => {
    const entries = stateAfter({ sequence: 0, count: 3 }, { sequence: 3, count: 2 }).snapshot();
    expect(entries.at(-1)).toMatchObject({ lastSequence: 4, lastOffset: 4, offsetDelta: 1 });
  });

  test("restores the epoch of a producer known only from a control batch", () => {
    const entries = [
      {
        producerId: PRODUCER,
        epoch: 3,
        lastSequence: -1,
        lastOffset: -1,
        offsetDelta: 0,
        timestamp: 5n,
        coordinatorEpoch: 1,
        currentTxnFirstOffset: -1,
      },
    ];
    expect(ProducerState.restore(entries, 0).snapshot()).toEqual(entries);
  });

  test("is rejected if any single bit is flipped", () => {
    const bytes = encodeProducerSnapshot(stateAfter({ sequence: 0 }).snapshot());
    for (let bit = 0; bit < bytes.length * 8; bit += 1) {
      const corrupt = Buffer.from(bytes);
      corrupt[bit >> 3]! ^= 1 << (bit & 7);
      expect(() => decodeProducerSnapshot(corrupt)).toThrow(/producer snapshot/);
    }
  });
});

test("expires producers by the broker's clock, not by batch timestamps", () => {
  const state = new ProducerState();
  state.update(
    batchOf(1, 5, { producerId: 1, producerEpoch: 0, baseSequence: 0, timestampMs: 0 }),
    0,
    500,
  );
  state.update(batchOf(1, 5, { producerId: 2, producerEpoch: 0, baseSequence: 0 }), 0, 400);
  state.removeSeenBefore(450);
  expect(state.snapshot().map(({ producerId }) => producerId)).toEqual([1]);
});

test("remembers a limited number of expired producer ids", () => {
  const state = new ProducerState();
  for (let producerId = 0; producerId <= MAX_EXPIRED_IDS; producerId += 1) {
    state.update(batchOf(1, 5, { producerId, producerEpoch: 0, baseSequence: 0 }), 0, 0);
  }
  expect(state.hasSeen(0)).toBe(true);
  state.removeSeenBefore(1);
  const ids = [0, 1, MAX_EXPIRED_IDS, MAX_EXPIRED_IDS + 1];
  expect(ids.map((id) => state.hasSeen(id))).toEqual([false, true, true, false]);
});

test("ignores implausibly large producer ids when tracking the max", () => {
  const state = new ProducerState();
  for (const producerId of [700, 2 ** 53 - 1002, 2 ** 52]) {
    state.update(batchOf(1, 5, { producerId, producerEpoch: 0, baseSequence: 0 }), 0, 0);
  }
  expect(state.maxProducerId).toBe(700);
});

test("tells neighboring producer ids beyond 2^53 apart, also after a snapshot", () => {
  const ids = [2n ** 63n - 1n, 2n ** 63n - 2n, 2n ** 53n, 2 ** 53 - 1];
  const batches = ids.map((producerId, baseOffset) =>
    batchOf(1, 5, { producerId, producerEpoch: 0, baseSequence: 0, baseOffset }),
  );
  const state = new ProducerState();
  for (const batch of batches) state.update(batch, 0, 0);
  const entries = decodeProducerSnapshot(encodeProducerSnapshot(state.snapshot()));
  expect(entries.map(({ producerId }) => producerId)).toEqual(ids);
  const restored = ProducerState.restore(entries, 0);
  expect(batches.map((batch) => restored.check(batch, CLIENT)?.baseOffset)).toEqual([0, 1, 2, 3]);
  expect(restored.maxProducerId).toBe(-1);
});
