import { fc } from "../../../support/fast-check.ts";
import { describe, expect, test } from "vitest";
import {
  effectiveMinInsyncReplicas,
  hasEnoughInsyncReplicas,
  nextHighWatermark,
} from "../../../../src/replica/partition/high-watermark.ts";

const SINGLE_REPLICA = { committedIsrSize: 1, minInsyncReplicas: 1, replicationFactor: 1 };

describe("the high watermark", () => {
  test("equals the safe offset of a single replica", () => {
    expect(nextHighWatermark(0, 7, SINGLE_REPLICA)).toBe(7);
  });

  test("never decreases", async () => {
    await fc.assert(
      fc.property(
        fc.nat(),
        fc.integer({ min: -1 }),
        fc.nat(5),
        fc.nat(5),
        (highWatermark, endOffset, committedIsrSize, minInsyncReplicas) => {
          const sizes = { committedIsrSize, minInsyncReplicas, replicationFactor: 3 };
          const next = nextHighWatermark(highWatermark, endOffset, sizes);
          expect(next).toBeGreaterThanOrEqual(highWatermark);
        },
      ),
    );
  });

  test("does not advance below min ISR", () => {
    const sizes = { committedIsrSize: 1, minInsyncReplicas: 2, replicationFactor: 3 };
    expect(nextHighWatermark(0, 7, sizes)).toBe(0);
    expect(hasEnoughInsyncReplicas(sizes)).toBe(false);
  });

  test("caps min.insync.replicas at the replication factor", () => {
    expect(nextHighWatermark(0, 7, { ...SINGLE_REPLICA, minInsyncReplicas: 2 })).toBe(7);
    expect(effectiveMinInsyncReplicas(2, 1)).toBe(1);
    expect(effectiveMinInsyncReplicas(2, 3)).toBe(2);
  });
});
