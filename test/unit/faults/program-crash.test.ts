import { expect, test } from "vitest";
import type { ApplicationControl, FeedControl } from "../../../src/faults/model/application.ts";
import { parsePlan } from "../../../src/faults/plan-schema.ts";
import { PlanPlayer } from "../../../src/faults/player.ts";
import { BUILT_IN_SCENARIOS } from "../../../src/faults/scenarios/built-in.ts";
import type { ScenarioResult } from "../../../src/faults/model/types.ts";
import { FakeTarget } from "./fake-target.ts";

const API_PORT = 1;
const planOf = (process: string, scenario = "application-crash") =>
  parsePlan("plan", { version: 1, steps: [{ scenario, process }] });

/** Kills a program of an application in which "api" owns one connection, and "worker#2" all others. */
async function crash(process: string, target: FakeTarget, more: Partial<ApplicationControl> = {}) {
  const results: ScenarioResult[] = [];
  const instanceAt: ApplicationControl["instanceAt"] = async (port, program) => {
    if (program === "absent") return null;
    const name = port === API_PORT || program === "api" ? "api" : "worker#2";
    return { ...(await target.application.instanceAt(port))!, name };
  };
  await new PlanPlayer({
    target,
    scenarios: BUILT_IN_SCENARIOS,
    application: { instanceAt, ...more },
    onNext: () => undefined,
    onResult: (result) => results.push(result),
  }).play(planOf(process).steps, () => undefined);
  return { calls: target.calls.join(" | "), metTraffic: results[0]?.metTraffic };
}

test("discards the COMMIT of a program without a Kafka client, and lets that of another pass", async () => {
  const target = new FakeTarget([]);
  const ports = [2, API_PORT];
  const db = { name: "db", protocol: "postgresql" } as const;
  const interval = { lastMs: 1, maxGapMs: 1, isSteady: true };
  const operations = ["INSERT", "COMMIT"].map((name) => ({ name, carriesInput: true, interval }));
  const { calls } = await crash("api", target, {
    calls: new Map([["db", { ...db, operations, interval, isSilent: false }]]),
    dependencies: {
      list: () => [db],
      add({ operation = "" }) {
        const clientPort = ports.shift()!;
        const call = { ...db, id: 1, clientPort, endpoint: "db", operation, inputs: [] };
        return {
          hits: [call],
          waitForHit: () => Promise.resolve(call),
          end: (ending = "release") =>
            void target.calls.push(`${ending} ${operation} ${clientPort}`),
        };
      },
    },
  });
  expect(calls).toContain(
    "release COMMIT 2 | [] for 8000 ms | SIGSTOP | discard COMMIT 1 | application-crash of api | SIGKILL",
  );
});

test("discards a write of a program that writes to Kafka", async () => {
  const summary = { lastWrite: { timestampMs: 1, errors: [] } };
  const writes = new Map([["worker#2", summary]]);
  const { calls } = await crash("worker", new FakeTarget(["Produce"]), { writes });
  expect(calls).toContain("SIGSTOP | discard held 0 | application-crash of worker#2 | SIGKILL");
});

test("kills a program whose output cannot be held just after an input", async () => {
  const target = new FakeTarget([]);
  const send: FeedControl["send"] = () => Promise.resolve([target.calls.push("input")]);
  const { calls } = await crash("api", target, { feed: { send } as FeedControl });
  expect(calls).toContain("input | SIGSTOP | application-crash of api | SIGKILL");
});

test("misses a program that does not run", async () => {
  const { calls, metTraffic } = await crash("absent", new FakeTarget([]));
  expect([calls.includes("SIG"), metTraffic]).toEqual([false, false]);
});

test("no other scenario takes a process", () => {
  expect(() => planOf("api", "lost-ack")).toThrow('Remove "process"');
});
