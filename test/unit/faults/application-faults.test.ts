import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { BUILT_IN_SCENARIOS } from "../../../src/faults/scenarios/built-in.ts";
import type { TriggerApi } from "../../../src/faults/model/fault-target.ts";
import type { Situation } from "../../../src/faults/model/types.ts";
import { FakeTarget } from "./fake-target.ts";
import { playStep } from "./play.ts";
import { COMMAND } from "./situation.ts";

const KILL = "application-crash of worker#2 | SIGKILL | release all | expire 40000 and abort";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

async function play(name: string, target: FakeTarget): Promise<boolean> {
  const session = await target.open({ scenario: name, apis: [] });
  const context = { session, application: target.application, log: () => undefined };
  return playStep({ scenario: name }, context);
}

test.for<[string, TriggerApi[], string]>([
  ["application-crash", ["Produce", "OffsetCommit"], `SIGSTOP | delay-response 1 | ${KILL}`],
  ["application-crash", ["Produce", "Produce"], `SIGSTOP | blackhole 1 | ${KILL}`],
  ["application-crash", ["Fetch", "OffsetCommit"], `SIGSTOP | delay-response 1 | ${KILL}`],
  ["application-crash", ["Fetch", "Produce", "EndTxn"], `SIGSTOP | delay-response 2 | ${KILL}`],
  // It keeps its offsets in its own store, and writes nothing to Kafka.
  ["application-crash", ["Fetch"], `SIGSTOP | ${KILL}`],
  // Its offsets are committed outside the transaction.
  [
    "application-crash-before-commit",
    ["EndTxn", "OffsetCommit"],
    `SIGSTOP | blackhole 1 | ${KILL}`,
  ],
  [
    "application-restart",
    ["Fetch"],
    "application-restart of worker#2 | SIGTERM | release all | expire 40000 and abort",
  ],
  [
    "application-freeze",
    ["Heartbeat"],
    "application-freeze of worker#2 | SIGSTOP | expire 40000 | release all | wait for billing | [] for 1500 ms",
  ],
])("%s at %j hits the sender, and ends when it runs again", async ([name, requests, calls]) => {
  const target = new FakeTarget(requests);
  expect(await play(name, target)).toBe(true);
  expect(target.calls.slice(1).join(" | ")).toBe(`${calls} | resume | end of the fault`);
});

test("application-crash does not wait for a commit of an application that has long sent none", async () => {
  const target = new FakeTarget(["Produce", "OffsetCommit"]);
  target.absenceMs = 60_000;
  await play("application-crash", target);
  expect(target.calls).toContain("blackhole 0");
});

test("application-crash-before-commit takes the end of a transaction that has the offsets", async () => {
  const target = new FakeTarget(["EndTxn"]);
  target.absenceMs = 60_000;
  await play("application-crash-before-commit", target);
  expect(target.calls).toContain("blackhole 0");
});

test("application-scale announces its phases, and waits for a member that it did not have to expire", async () => {
  const target = new FakeTarget(["Fetch", "Heartbeat"]);
  const session = {
    ...(await target.open({ scenario: null, apis: [] })),
    expireClients: () => Promise.resolve([]),
  };
  const beforePhase = (phase: string) => Promise.resolve(void target.calls.push(phase));
  const context = { session, application: target.application, log: () => undefined, beforePhase };
  await playStep({ scenario: "application-scale" }, context);
  expect(target.calls.slice(2).join(" | ")).toBe(
    "recovery | shutdown | SIGTERM | release all | wait for billing | startup | resume | end of the fault | " +
      "release 1 | release all | wait for billing",
  );
});

test("a scenario is not injected if the sender is a driver or has exited", async () => {
  const target = new FakeTarget(["OffsetCommit"]);
  target.application.instanceAt = () => Promise.resolve(null);
  expect(await play("application-crash", target)).toBe(false);
  expect(target.calls).toEqual(["open application-crash"]);
});

test.for<[Partial<Situation>, string]>([
  [{}, "power-loss-all"],
  [{ profile: "kafka", isService: true }, "application-restart"],
  [
    { isService: true, survivesKill: true, instanceCount: 2 },
    "power-loss-all application-restart application-crash application-crash-before-commit application-freeze application-scale",
  ],
])("the situation %j adds the default scenarios %s", ([given, names]) => {
  const added = [...BUILT_IN_SCENARIOS].filter(
    ([name, { isDefault }]) =>
      /^(application|power)-/.test(name) &&
      typeof isDefault === "function" &&
      isDefault({ ...COMMAND, ...given }),
  );
  expect(added.map(([name]) => name).sort()).toEqual(names.split(" ").sort());
});
