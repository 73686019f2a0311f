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
    run,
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
  const wait = () =>
    recovery.waitUntilServed(
      held as HeldRequest,
      { downMs: 0, led: [] },
      new AbortController().signal,
    );
  expect(await Promise.all([wait(), wait()])).toEqual([true, true]);
});

test("a group is moved only once past an input to which the application returns", async () => {
  let moveCount = 0;
  const { state, recovery } = recoveryOf(() => Promise.resolve((moveCount += 1) < 5));
  state.append({ kind: "input", id: "1", partition: 0, variant: "empty" });
  state.onTick = () => state.append({ kind: "process-exit", process: "application", ownCode: 1 });
  expect(await recovery.unblock(new AbortController().signal)).toEqual(["skipped", "given-up"]);
});

/**
 * Waits for the recovery of two instances, of which the second returns to the group in the first second. The first learns of
 * that after `newsSecond`, and delivers both partitions until then. From then on, partition 1 needs the second.
 */
async function recoverWithReturn(api: string, newsSecond: number, works: boolean) {
  const { state, recovery, run } = recoveryOf();
  const send = (process: string, options = {}) =>
    state.send(api, { process, group: "billing", ...options });
  for (const process of ["app#1", "app#2"]) {
    state.append({ kind: "process-start", process });
    send(process);
  }
  state.tick();
  send("app#1");
  run.accept(0, 1);
  run.deliver();
  state.send("LeaveGroup", { process: "app#2", group: "billing" });
  let second = 0;
  state.onTick = () => {
    [second, run.nowMs] = [second + 1, state.nowMs];
    send("app#2");
    if (second >= newsSecond) send("app#1");
    run.accept(0, 1);
    run.deliver((partition) => partition === 0 || works || second < newsSecond);
  };
  return recovery.waitFor("recovery", new AbortController().signal);
}

test.for<[string, number]>([
  ["Heartbeat", 3],
  ["ConsumerGroupHeartbeat", 5],
])("a recovery needs the work of an instance that has returned (%s)", async ([api, second]) => {
  expect(await recoverWithReturn(api, second, true)).toBe(true);
  expect(await recoverWithReturn(api, second, false)).toBe(false);
});

test("a recovery waits for a member of the consumer protocol to learn of its eviction", async () => {
  const { state, recovery, run } = recoveryOf();
  const beat = (process: string, errors: string[] = []) =>
    state.send("ConsumerGroupHeartbeat", { process, group: "billing", errors });
  for (const process of ["app#1", "app#2", "app#1"]) {
    state.append({ kind: "process-start", process });
    beat(process);
  }
  run.accept(0, 1);
  run.deliver();
  state.tick();
  state.append({ kind: "eviction", process: "app#2", groups: ["billing"] });
  let second = 0;
  state.onTick = () => {
    [second, run.nowMs] = [second + 1, state.nowMs];
    if (second >= 4) beat("app#2", second === 4 ? ["UNKNOWN_MEMBER_ID"] : []);
    beat("app#1");
    run.accept(0, 1);
    run.deliver((partition) => partition === 0 || second < 5);
  };
  expect(await recovery.waitFor("recovery", new AbortController().signal)).toBe(false);
});

test.for(["LeaveGroup", "OffsetCommit"])(
  "a member that never returns after a rejected %s delays at most one recovery",
  async (api) => {
    const { state, recovery, run } = recoveryOf();
    state.append({ kind: "process-start", process: "application" });
    state.send(api, { group: "closed", errors: ["UNKNOWN_MEMBER_ID"] });
    state.onTick = () => {
      run.nowMs = state.nowMs;
      run.accept(0);
      run.deliver();
    };
    await recovery.waitFor("recovery", new AbortController().signal);
    const beginMs = state.nowMs;
    await recovery.waitFor("recovery", new AbortController().signal);
    expect(state.nowMs - beginMs).toBeLessThan(5_000);
  },
);
