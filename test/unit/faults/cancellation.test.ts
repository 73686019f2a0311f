import { expect, test } from "vitest";
import { ClusterError } from "../../../src/client/errors.ts";
import { abortable, isCancellation } from "../../../src/faults/cancellation.ts";
import type { ActiveRule } from "../../../src/faults/model/dependency.ts";
import type { Scenario } from "../../../src/faults/model/types.ts";
import { PlanPlayer } from "../../../src/faults/player.ts";
import { SCENARIOS } from "../../../src/faults/scenarios/table.ts";
import { FakeTarget } from "./fake-target.ts";

async function openSession() {
  const target = new FakeTarget([]);
  const aborted = new AbortController();
  const session = abortable(
    { ...(await target.open({ scenario: "s", apis: [] })), hasBegun: true },
    aborted.signal,
  );
  return { target, aborted, session };
}

test("a wait in progress has no result", async () => {
  const { aborted, session } = await openSession();
  const wait = session.waitForTakeover("billing");
  aborted.abort();
  await expect(wait).rejects.toSatisfy(isCancellation);
});

test("the words of an error do not make it a cancellation", () => {
  expect(isCancellation(new ClusterError("CLOSED", "The scenario was cancelled."))).toBe(false);
});

test("an aborted session injects nothing, and still cleans up", async () => {
  const { target, aborted, session } = await openSession();
  aborted.abort();
  await expect(session.inject({ kind: "kill", nodes: [1] })).rejects.toSatisfy(isCancellation);
  await expect(session.lagMetadata([1])).rejects.toSatisfy(isCancellation);
  await session.releaseAll(null);
  await session.close();
  expect(target.calls).toEqual(["open s", "release all", "close"]);
});

test("a step that is cut short leaves no fault on a dependency", async () => {
  const target = new FakeTarget(["Produce"]);
  const rule = { end: () => void target.calls.push("end of the rule") } as unknown as ActiveRule;
  const stall: Scenario = {
    ...SCENARIOS["lost-ack"],
    play(run) {
      run.dependencies!.add({ fault: { action: "stall" } });
      return Promise.reject(new Error("cut short"));
    },
  };
  const player = new PlanPlayer({
    target,
    scenarios: new Map([["stall", stall]]),
    application: { ...target.application, dependencies: { list: () => [], add: () => rule } },
    onNext: () => undefined,
    onResult: () => undefined,
  });
  await expect(player.play([{ scenario: "stall" }], () => undefined)).rejects.toThrow("cut short");
  expect(target.calls).toContain("end of the rule");
});
