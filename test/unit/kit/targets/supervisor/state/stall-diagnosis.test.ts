import { expect, test } from "vitest";
import type { LoggedRequest } from "../../../../../../src/kit/control/api/types.ts";
import {
  diagnoseFetches,
  diagnoseWrites,
  type StallEvidence,
} from "../../../../../../src/kit/targets/supervisor/state/stall-diagnosis.ts";

const WAIT_START_MS = 100;

function produce(node: number, timestampMs: number, errors: string[] | null = [], partition = 0) {
  const topics = [{ topic: "orders", partitions: [partition] }];
  return {
    node,
    timestampMs,
    errors,
    topics,
    fault: null,
  } as Partial<LoggedRequest> as LoggedRequest;
}

/** Diagnoses a topic whose partitions have these leaders. */
function diagnose(
  leaders: (number | null)[],
  requests: LoggedRequest[],
  faults: StallEvidence["faults"] = [],
) {
  const partitions = leaders.map((leader, partition) => {
    return { topic: "orders", partition, leader, replicas: [1, 2], isr: [1, 2], elr: [] };
  });
  const snapshot = { partitions, topicProblems: () => [] };
  return diagnoseWrites("orders", WAIT_START_MS, { snapshot, faults, requests });
}

test.for([
  ["is silent", produce(1, 50)],
  ["keeps sending there", produce(1, 150, null)],
] as const)("names the old leader of a client that %s", ([, request]) => {
  expect(diagnose([2], [request])).toEqual({
    sentences: ["Node 2, the leader of orders-0, has had no Produce request during the wait."],
    oldLeaders: [1],
  });
});

test("suspects no old leader if the leader has not changed, and mentions a request that it holds", () => {
  expect(diagnose([1, 1, null], [produce(1, 50, null)])).toEqual({
    sentences: [
      "Node 1, the leader of orders-0, orders-1, has had no Produce request during the wait. It has not responded to an earlier one.",
    ],
    oldLeaders: [],
  });
});

test("gives the last response of a leader that the client has found", () => {
  const requests = [
    produce(1, 50),
    produce(2, 110, ["NOT_ENOUGH_REPLICAS"]),
    produce(2, 120, null),
  ];
  expect(diagnose([2], requests).sentences).toEqual([
    "Node 2, the leader of orders-0, has had 2 Produce requests during the wait. Its last response had the error NOT_ENOUGH_REPLICAS.",
  ]);
});

test.for([
  ["succeed", [], [1]],
  ["are rejected", ["NOT_ENOUGH_REPLICAS"], []],
] as const)(
  "a partition is idle since its failover, and the writes to another %s",
  ([, errors, oldLeaders]) => {
    const requests = [produce(1, 50, [], 0), produce(2, 120, [...errors], 1)];
    expect(diagnose([2, 2], requests).oldLeaders).toEqual(oldLeaders);
  },
);

test("lists only the faults that are in force", () => {
  const faults = [
    { description: "Node 1 was killed", endMs: 10 },
    { description: "Node 2 was paused", endMs: null },
  ];
  expect(diagnose([], [], faults).sentences).toEqual(["Active faults: Node 2 was paused."]);
});

test.for([
  [
    produce(1, 200, ["KAFKA_STORAGE_ERROR"]),
    "1 Fetch request in the last 2 s. Its last response had the error KAFKA_STORAGE_ERROR.",
  ],
  [
    produce(1, 50, null),
    "no Fetch request in the last 2 s. It has not responded to an earlier one.",
  ],
  // Its node has crashed since.
  [produce(1, 5, null), "no Fetch request in the last 2 s."],
  [produce(1, 50), "no Fetch request in the last 2 s."],
] as const)("describes the Fetch requests of a stalled consumer: %$", ([request, words]) => {
  const partitions = [
    { topic: "orders", partition: 0, leader: 1, replicas: [1], isr: [1], elr: [] },
  ];
  const evidence = {
    snapshot: { partitions, topicProblems: () => [] },
    faults: [{ description: "Node 1 was killed", endMs: 10 }],
    requests: [request],
  };
  expect(diagnoseFetches("orders", { sinceMs: WAIT_START_MS, durationMs: 2000 }, evidence)).toEqual(
    [`Node 1, the leader of orders-0, has had ${words}`],
  );
});
