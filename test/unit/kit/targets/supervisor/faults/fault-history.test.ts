import { expect, test } from "vitest";
import type { NodeState } from "../../../../../../src/kit/control/api/types.ts";
import { FaultHistory } from "../../../../../../src/kit/targets/supervisor/faults/fault-history.ts";
import { ClusterState } from "../../../../../../src/timeline/cluster-events.ts";

function setUp() {
  const now = { ms: 0, scenario: null as string | null };
  const state = new ClusterState();
  const history = new FaultHistory({
    append: (fact) => state.read({ timeMs: now.ms, ...fact }),
    nowMs: () => now.ms,
    scenario: () => now.scenario,
  });
  const spans = () => state.faults.map(({ kind, startMs, endMs }) => [kind, startMs, endMs]);
  return { now, history, state, spans };
}

test.each<[NodeState[], unknown[]]>([
  [["stopped", "starting", "running"], []],
  [["running", "killed", "starting", "running"], [["kill", 1, 3]]],
  [
    ["running", "killed", "powered-off"],
    [
      ["kill", 1, 2],
      ["power-off", 2, null],
    ],
  ],
  [
    ["running", "paused", "killed", "starting", "crashed"],
    [
      ["pause", 1, 2],
      ["kill", 2, 4],
      ["crash", 4, null],
    ],
  ],
])("the states %j of a node are the faults %j", (states, expected) => {
  const { now, history, spans } = setUp();
  for (const state of states) {
    history.onNodeState(1, state);
    now.ms += 1;
  }
  expect(spans()).toEqual(expected);
});

test("a prepared fault is recorded only if it is accepted, once, and with the time of its request", () => {
  const { now, history, spans } = setUp();
  history.prepare("rebalance", "Rejected");
  const record = history.prepare("move-leader", "Accepted");
  now.ms = 5;
  record();
  record();
  expect(spans()).toEqual([["move-leader", 0, 0]]);
});

test("a shutdown starts with its signal", () => {
  const { now, history, spans } = setUp();
  history.onNodeState(1, "running");
  now.ms = 1;
  history.onNodeEnding(1);
  now.ms = 2;
  history.onNodeState(1, "stopped");
  expect(spans()).toEqual([["stop", 1, null]]);
});

test("a request fault lasts from its first hit to its last, and names its nodes and scenario", () => {
  const { now, history, state } = setUp();
  const rule = { api: "Produce", action: "drop-response", times: 2 } as const;
  Object.assign(now, { ms: 5, scenario: "lost-ack" });
  history.onHit({ id: 7, kind: "request", hits: 1, rule }, 2);
  now.ms = 6;
  history.onHit({ id: 7, kind: "request", hits: 2, rule }, 3);
  now.ms = 9;
  history.onRemoved(7);
  history.onRemoved(8);
  expect(state.faults).toEqual([
    {
      id: 7,
      kind: "drop-response",
      description: "Produce requests lost their responses",
      scenario: "lost-ack",
      nodeIds: [2, 3],
      startMs: 5,
      endMs: 6,
    },
  ]);
});

test("healing ends all network faults and nothing else", () => {
  const { now, history, spans } = setUp();
  history.onLinkFault("isolate", "", []);
  history.onLinkFault("degrade", "", []);
  history.onClockSkew(1, 1_000);
  now.ms = 4;
  history.onHeal();
  expect(spans()).toEqual([
    ["isolate", 0, 4],
    ["degrade", 0, 4],
    ["skew-clock", 0, null],
  ]);
});
