import { describe, expect, test } from "vitest";
import type { CellFault } from "../../../../src/lab/matrix/cells.ts";
import { checkRun, type PartitionObservation } from "../../../../src/lab/matrix/check-run.ts";

const FAULT_MS = 10_000;

/**
 * Returns a run with min ISR 2 and no flush policy, in which three records were acknowledged 30, 20
 * and 10 ms before the fault and all survived.
 */
function observation(changes: Partial<PartitionObservation> = {}): PartitionObservation {
  const acked = [0, 1, 2].map((offset) => ({
    value: `r${offset}`,
    offset,
    ackedMs: FAULT_MS - 30 + 10 * offset,
    ackedBy: "L" as const,
  }));
  return {
    profile: "durable",
    config: {
      acks: "all",
      minInsyncReplicas: 2,
      flush: "never",
      isUncleanElectionEnabled: false,
      isElrEnabled: true,
    },
    startIsr: 3,
    fault: { kind: "power-loss-all", variant: "all nodes return" },
    faultMs: FAULT_MS,
    acked,
    found: new Map(acked.map(({ offset, value }) => [offset, value])),
    successor: null,
    syncedEndOffsets: { L: 0, F1: 0, F2: 0 },
    writesContinued: null,
    flushIntervalMs: 300,
    leaseMs: 1_000,
    ...changes,
  };
}

const LOST_LAST = new Map([
  [0, "r0"],
  [1, "r1"],
]);
const KILLED: CellFault = { kind: "leader-crash", variant: "default" };
const { config } = observation();

describe("checkRun", () => {
  test("reports nothing if all records survive", () => {
    expect(checkRun(observation())).toMatchObject({ lost: [], violations: [] });
  });

  test("allows the loss of unsynced records when all nodes lose power", () => {
    const { lost, violations } = checkRun(observation({ found: LOST_LAST }));
    expect(lost).toEqual([{ value: "r2", offset: 2, loss: "not-fsynced" }]);
    expect(violations).toEqual([]);
  });

  test.each<[string, Partial<PartitionObservation>, RegExp]>([
    [
      "two replicas had fsynced the record, so that one of them is compared",
      { syncedEndOffsets: { L: 0, F1: 3, F2: 3 } },
      /had fsynced it/,
    ],
    [
      "every ack waits for an fsync",
      { config: { ...config, flush: "every" } },
      /no loss is allowed/,
    ],
    [
      "the record is older than the flush interval",
      { config: { ...config, flush: "interval" }, faultMs: FAULT_MS + 2_000 },
      /older than the flush interval/,
    ],
    ["only the leader was killed", { fault: KILLED, successor: "F1" }, /no loss is allowed/],
    [
      "the leader lease had expired",
      {
        config: { ...config, acks: 1 },
        fault: { kind: "zombie-leader", variant: "default" },
        successor: "F1",
        faultMs: FAULT_MS - 5_000,
      },
      /lease had expired/,
    ],
  ])("reports a loss as a violation if %s", (_name, changes, violation) => {
    const { lost, violations } = checkRun(observation({ found: LOST_LAST, ...changes }));
    expect(lost).toHaveLength(1);
    expect(violations).toEqual([expect.stringMatching(violation)]);
  });

  test.each<[string, Partial<PartitionObservation>]>([
    [
      "a follower that returned first waited for the others",
      {
        config: { ...config, acks: 1, minInsyncReplicas: 3 },
        fault: { kind: "power-loss-all", variant: "only the freshest follower returns" },
      },
    ],
    [
      "the last in-sync replica came back with an empty log",
      {
        config: { ...config, minInsyncReplicas: 1 },
        startIsr: 1,
        fault: { kind: "leader-power-loss", variant: "default" },
      },
    ],
  ])("requires the best log to be elected if %s", (_name, changes) => {
    const run = observation({ found: LOST_LAST, successor: "F1", ...changes });
    expect(checkRun(run)).toMatchObject({ lost: [{ loss: "not-fsynced" }], violations: [] });
    const { violations } = checkRun({ ...run, syncedEndOffsets: { L: 3, F1: 0, F2: 0 } });
    expect(violations).toEqual([expect.stringMatching(/had fsynced it/)]);
  });

  test("reports a moved or duplicate record under any configuration", () => {
    const moved = new Map([...LOST_LAST, [7, "r2"]]);
    expect(checkRun(observation({ found: moved })).violations).toEqual([
      "r2 was acknowledged at offset 2, but is at offset 7",
    ]);
    const twice = new Map([...observation().found, [7, "r2"]]);
    expect(checkRun(observation({ found: twice })).violations).toContain(
      "the log contains a duplicate record",
    );
  });

  test("reports availability that differs from the prediction", () => {
    const stopped = observation({ fault: KILLED, successor: "F1", writesContinued: false });
    expect(checkRun(stopped).violations).toEqual([
      "writes stopped during the fault, but should have continued",
    ]);
    const minIsr3 = { ...config, minInsyncReplicas: 3 } as const;
    const writesContinued = { ...stopped, config: minIsr3, writesContinued: true };
    expect(checkRun(writesContinued).violations).toEqual([
      "writes continued during the fault, but should have stopped",
    ]);
  });
});
