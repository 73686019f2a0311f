import { expect, test } from "vitest";
import type { NodeState } from "../../../../../../src/kit/control/api/types.ts";
import { WipedDisks } from "../../../../../../src/kit/targets/supervisor/state/wiped-disks.ts";

/** Plays steps such as "wipe 1", one per millisecond. `layout` has a C for each controller, and a b for each other node. */
function play(layout: string, steps: string, votesWithEmptyDisk = false) {
  const nodes = Array.from(layout, (role, index) => ({
    id: index + 1,
    isController: role === "C",
    state: "running" as NodeState,
  }));
  const wipes = new WipedDisks(nodes, { votesWithEmptyDisk });
  const lossTimesMs = steps.split(", ").flatMap((step, nowMs) => {
    const [action, id] = step.split(" ");
    const node = nodes[Number(id) - 1]!;
    node.state = action === "start" ? "starting" : "killed";
    wipes.onChange();
    return action === "wipe" ? (wipes.onWipe(node, nowMs) ?? []) : [];
  });
  return { ...wipes.loss, lossTimesMs };
}

test.for([
  ["CC", "wipe 2, start 2", [2]],
  ["CCC", "wipe 2, start 2", []],
  ["CCC", "wipe 2, wipe 3, start 2, start 3", [2, 3]],
  ["CCC", "kill 3, wipe 2, start 2", [2]],
  ["CCC", "kill 3, wipe 2, start 2, start 3", []],
  ["CCC", "wipe 1, start 1, wipe 2, start 2, wipe 3", [3]],
] as const)("in %s, the controllers without a vote after %s are %j", ([layout, steps, ids]) => {
  expect(play(layout, steps)).toEqual({
    formerVoterIds: ids,
    strandedBrokerIds: [],
    lossTimesMs: [],
  });
});

test("a wiped controller of Apache Kafka keeps its vote", () => {
  expect(play("CC", "wipe 2, start 2, wipe 1", true)).toMatchObject({
    formerVoterIds: [],
    lossTimesMs: [],
  });
});

test.for([
  ["C", "wipe 1, wipe 1, start 1, wipe 1", [], [0, 3]],
  ["CC", "wipe 1, wipe 2, start 1", [], [1]],
  ["bbC", "wipe 3, start 3", [1, 2], []],
  ["bbC", "wipe 1, start 1, wipe 2, wipe 3", [1], []],
  ["bbC", "wipe 3, start 3, wipe 1, wipe 2", [], [0]],
] as const)(
  "in %s, %s strands the brokers %j, and loses the topics from before %j",
  ([layout, steps, strandedBrokerIds, lossTimesMs]) => {
    expect(play(layout, steps)).toEqual({ formerVoterIds: [], strandedBrokerIds, lossTimesMs });
  },
);
