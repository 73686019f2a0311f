import { expect, test } from "vitest";
import type { RecordedFault, PartitionState } from "../../../src/timeline/source.ts";
import type { Replica } from "../../../src/lab/matrix/cells.ts";
import { groupsOf, selectCells } from "../../../src/lab/matrix/grid.ts";
import { observe } from "./observe.ts";
import { experimentOf } from "./plan.ts";
import { buildBatch } from "../../../src/protocol/records/batch-builder.ts";

const LOSSY = "acks=1,flush=never/leader-crash";

/** Node 1 is killed at 100 ms with the only copy of "b", node 3 takes over, and the fault ends at 200 ms. */
const RUN = {
  faultKind: "kill",
  states: [
    [0, 1, [1, 3, 2]],
    [110, 3, [3, 2]],
    [300, 3, [3, 2, 1]],
  ] as [timeMs: number, leader: number, isr: number[]][],
  acks: [
    ["a", 0, 50, "L"],
    ["b", 1, 99, "L"],
    ["c", 1, 150, "F2"],
    ["d", 2, 310, "F2"],
  ] as [value: string, offset: number, ackedMs: number, ackedBy: Replica][],
  log: ["a", "c", "d"] as string[] | null,
};

function check(cell: string, { faultKind, states, acks, log } = RUN) {
  const cells = selectCells([cell]);
  const experiment = experimentOf(
    { group: groupsOf(cells)[0]!, seed: 1, profile: "durable" },
    cells,
  );
  const topic = experiment.topics[0]!.name;
  const id = { topic, topicId: "id", partition: 0 };
  const finalLogOf = (values: readonly string[]) => {
    const records = values.map((value) => ({ key: null, value: Buffer.from(value) }));
    const batches = () => [{ batch: buildBatch({ records, timestampMs: 0 }), transaction: null }];
    return { ...id, logStartOffset: 0, endOffset: values.length, openTransactions: [], batches };
  };
  const evidence = {
    startMs: 0,
    faults: [{ kind: faultKind, startMs: 100, description: "Node 1 was killed" } as RecordedFault],
    partitionStates: states.map(
      ([timeMs, leader, isr]) => ({ topic, timeMs, leader, isr }) as unknown as PartitionState,
    ),
    finalLogs: log === null ? [] : [finalLogOf(log)],
  };
  const acked = acks.map(([value, offset, ackedMs, ackedBy]) => ({
    topic,
    value,
    offset,
    ackedMs,
    ackedBy,
  }));
  return observe(experiment, { evidence, acks: acked, faultEndMs: 200 }).cells[0]!;
}

test("finds the writer's lost record, which only acks=1 may lose", () => {
  expect(check(LOSSY)).toMatchObject({
    observed: { "unreplicated-tail": 1 },
    lostOffsets: [1],
    violations: [],
  });
  expect(check("acks=all,min-isr=2,flush=never/leader-crash").violations).toEqual([
    expect.stringContaining("no loss is allowed"),
  ]);
});

test.for<[string, Partial<typeof RUN>]>([
  ["writes stopped during the fault", { acks: RUN.acks.toSpliced(2, 1) }],
  ["the fault was not injected", { faultKind: "partition-network" }],
  ["not the leader of an ISR of 3", { states: RUN.states.with(0, [0, 1, [1, 2]]) }],
  ["not the leader of an ISR of 3", { states: RUN.states.with(0, [0, 2, [1, 3, 2]]) }],
  ["no write was acknowledged before the fault", { acks: RUN.acks.slice(2) }],
  ["after the recovery, no write was acknowledged", { acks: RUN.acks.slice(0, 3) }],
  ["with all replicas in sync", { states: RUN.states.slice(0, 2) }],
  ["the log could not be read", { log: null }],
])("reports: %s", ([message, change]) => {
  expect(check(LOSSY, { ...RUN, ...change }).violations).toEqual([
    expect.stringContaining(message),
  ]);
});
