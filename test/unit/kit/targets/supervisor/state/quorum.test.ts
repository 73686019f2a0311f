import { expect, test } from "vitest";
import type { NodeState } from "../../../../../../src/kit/control/api/types.ts";
import { explainNoController } from "../../../../../../src/kit/targets/supervisor/state/quorum.ts";

const BLOCKED = { from: 1, to: 2, isBlocked: true, latencyMs: 0 };

function votersIn(states: readonly NodeState[], isBroker = true) {
  return states.map((state, index) => ({ id: index + 1, state, isBroker }));
}

test.for([
  ["two of three are paused or down", votersIn(["running", "paused", "stopped"]), []],
  ["the survivors cannot reach each other", votersIn(["running", "running", "killed"]), [BLOCKED]],
] as const)("recommends a separate controller if %s", ([, voters, links]) => {
  expect(explainNoController(voters, links, []).join(" ")).toMatch(
    /quorum is lost.*separate controller/,
  );
});

test("gives no code, because the console, the CLI, pytest and JUnit show the same sentences", () => {
  expect(explainNoController(votersIn(["killed"]), [], []).join(" ")).not.toMatch(/\w\(/);
});

test.for([
  ["one is still starting", votersIn(["running", "starting", "killed"]), []],
  ["one link is blocked", votersIn(["running", "running", "running"]), [BLOCKED]],
] as const)("expects an election from a majority, although %s", ([, voters, links]) => {
  expect(explainNoController(voters, links, [])).toEqual([
    "No controller has been elected yet; an election needs 2 of the nodes 1, 2, 3.",
  ]);
});

test("does not recommend a separate controller to a cluster that has one", () => {
  expect(explainNoController(votersIn(["killed"], false), [], ["Node 1 was killed."])).toEqual([
    "The controller quorum is lost, so no leader or ISR can change; an election needs 1 of the nodes 1.",
    "Node 1 was killed.",
    "Start, resume or reconnect enough of these nodes.",
    "Start several with one call, or concurrently.",
  ]);
});
