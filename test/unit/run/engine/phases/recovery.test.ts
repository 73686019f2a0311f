import { expect, test } from "vitest";
import { Recovery } from "../../../../../src/run/engine/phases/recovery.ts";
import type { HeldRequest } from "../../../../../src/faults/model/fault-target.ts";
import { ScriptedRun } from "../../../audit/checks/support/scripted-run.ts";
import { ScriptedState } from "./support.ts";

function recoveryOf(skip = () => Promise.resolve(false)) {
  const state = new ScriptedState();
  const run = new ScriptedRun();
  state.append = (fact) => run.views.read({ ...fact, timeMs: state.nowMs });
  return {
    state,
    recovery: new Recovery(state, run.liveness, {
      skip,
      restart: () => Promise.resolve(),
      clusterProblems: () => Promise.resolve([]),
    }),
  };
}

test("the waits that a scenario begins together take turns", async () => {
  const { state, recovery } = recoveryOf();
  state.onTick = () => state.send("Produce");
  const none: readonly string[] = [];
  const held = {
    api: "Produce",
    topic: "orders",
    partition: 0,
    groups: none,
    transactionalIds: none,
  };
  const wait = () => recovery.waitUntilServed(held as HeldRequest, 0, new AbortController().signal);
  expect(await Promise.all([wait(), wait()])).toEqual([true, true]);
});

test("a group is moved only once past an input to which the application returns", async () => {
  let moveCount = 0;
  const { state, recovery } = recoveryOf(() => Promise.resolve((moveCount += 1) < 5));
  state.append({ kind: "input", id: "1", partition: 0, variant: "empty" });
  state.onTick = () => state.append({ kind: "process-exit", process: "application", ownCode: 1 });
  expect(await recovery.unblock(new AbortController().signal)).toEqual(["skipped", "given-up"]);
});
