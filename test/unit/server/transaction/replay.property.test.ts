import { expect, test } from "vitest";
import { MAX_PRODUCER_EPOCH } from "../../../../src/protocol/records/batch.ts";
import { Timeline } from "../../../../src/server/coordinator/timeline.ts";
import type { TransactionCommand } from "../../../../src/server/transaction/commands.ts";
import { TransactionCore } from "../../../../src/server/transaction/core.ts";
import {
  isPrepared,
  partitionSetOf,
  type TransactionMetadata,
  type TransactionState,
} from "../../../../src/server/transaction/metadata.ts";
import { fc } from "../../../support/fast-check.ts";
import { WALL_ORIGIN_MS } from "../../../support/manual-clock.ts";
import { ID, metadataIn, NEW_ID, OPTIONS, TIMEOUT_MS } from "./support/transaction-world.ts";

/** Kafka's VALID_PREVIOUS_STATES. */
const IDLE = ["Empty", "CompleteCommit", "CompleteAbort"] as const;
const PREVIOUS_STATES: Record<TransactionState, readonly TransactionState[]> = {
  Empty: IDLE,
  Ongoing: [...IDLE, "Ongoing"],
  PrepareCommit: ["Ongoing"],
  PrepareAbort: [...IDLE, "Ongoing"],
  CompleteCommit: ["PrepareCommit"],
  CompleteAbort: ["PrepareAbort"],
};

const steps = fc.record({
  kind: fc.constantFrom("init", "addPartitions", "end", "abortIfTimedOut", "removeIfExpired"),
  completesFirst: fc.boolean(),
  epochLag: fc.constantFrom(0, 0, 0, 1, 2),
  flag: fc.boolean(),
  version: fc.constantFrom(0, 2),
  elapsedMs: fc.constantFrom(0, 1, TIMEOUT_MS + 1, OPTIONS.expirationMs),
});

type Step = typeof steps extends fc.Arbitrary<infer T> ? T : never;

function commandOf(
  step: Step,
  current: TransactionMetadata | undefined,
  newProducerId: number,
): TransactionCommand {
  const { kind, flag, version: transactionVersion } = step;
  if (current !== undefined && isPrepared(current) && step.completesFirst) {
    return { kind: "complete", transactionalId: ID };
  }
  const producer = {
    producerId: current?.producerId ?? 0,
    producerEpoch: (current?.producerEpoch ?? 0) - step.epochLag,
  };
  const common = { transactionalId: ID, newProducerId, transactionVersion, ...producer };
  switch (kind) {
    case "init":
      return { kind, timeoutMs: TIMEOUT_MS, expected: flag ? producer : null, ...common };
    case "addPartitions":
      return { kind, partitions: partitionSetOf([["orders", [Number(flag)]]]), ...common };
    case "end":
      return { kind, isCommit: flag, ...common };
    case "abortIfTimedOut":
    case "removeIfExpired":
      return { kind, ...common };
  }
}

function checkTransition(before: TransactionMetadata, after: TransactionMetadata): void {
  if (after === before) return;
  expect(PREVIOUS_STATES[after.state]).toContain(before.state);
  expect(after.producerEpoch).toBeLessThanOrEqual(MAX_PRODUCER_EPOCH);
  const epochs =
    after.producerId === before.producerId ? [before.producerEpoch, before.producerEpoch + 1] : [0];
  expect(epochs).toContain(after.producerEpoch);
  if (isPrepared(after)) expect(after.partitions).toEqual(before.partitions);
}

test("commands make only legal transitions, and replaying their records gives the same state", async () => {
  const firstEpochs = fc.constantFrom(0, MAX_PRODUCER_EPOCH - 3);
  await fc.assert(
    fc.property(firstEpochs, fc.array(steps, { size: "+1" }), (producerEpoch, script) => {
      let finalizedVersion = 0;
      const cluster = {
        finalizedVersion: () => finalizedVersion,
        shardCount: () => 1,
        uptimeMs: () => 0,
      };
      const core = new TransactionCore(cluster, OPTIONS);
      const live = core.createState(new Timeline());
      const replayed = core.createState(new Timeline());
      const first = { transactionalId: ID, metadata: metadataIn("Empty", { producerEpoch }) };
      for (const state of [live, replayed]) core.replay(state, first);
      let nowMs = WALL_ORIGIN_MS;
      for (const [index, step] of script.entries()) {
        nowMs += step.elapsedMs;
        finalizedVersion = step.version;
        const before = live.transactions.get(ID);
        const command = commandOf(step, before, NEW_ID + index);
        const { records } = core.handle(live, command, { nowMs, ticket: 1 });
        for (const { key, value } of records.map(core.encode)) {
          core.replay(replayed, core.decode(key, value)!);
        }
        const after = live.transactions.get(ID);
        expect(replayed.transactions.get(ID)).toEqual(after);
        expect(live.sizeBytes > 0).toBe(after !== undefined);
        if (before !== undefined && after !== undefined) checkTransition(before, after);
      }
    }),
  );
});
