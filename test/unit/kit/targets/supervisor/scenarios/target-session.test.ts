import { expect, test, vi } from "vitest";
import { ignore } from "../../../../../../src/base/ignore.ts";
import {
  ClusterSession,
  type SessionDependencies,
} from "../../../../../../src/kit/targets/supervisor/scenarios/target-session.ts";
import type { Caller } from "../../../../../../src/kit/targets/supervisor/state/caller.ts";

const { signal } = new AbortController();
const SIGNALS = { cancelled: signal, aborted: signal };

test("a session reverts clocks before it restores the cluster, and then topics, newest first", async () => {
  const calls: [string, object][] = [];
  const results: Record<string, object> = {
    reassign: { previous: [1, 2] },
    configureTopic: { previous: { "flush.ms": null } },
  };
  const operationNamed = (name: string) => (input: object) => {
    calls.push([name, input]);
    return Promise.resolve(results[name] ?? {});
  };
  const dependencies = {
    operationsOf: () => new Proxy({}, { get: (_, name: string) => operationNamed(name) }),
    gate: { open: ignore },
    history: { onApplicationRunning: ignore },
  } as unknown as SessionDependencies;
  const session = new ClusterSession(dependencies, SIGNALS, ignore);

  await session.inject({ kind: "configure-topic", topic: "orders", config: { "flush.ms": "5" } });
  await session.inject({ kind: "skew-clock", nodes: [1], ms: 60_000 });
  await session.inject({ kind: "reassign", topic: "orders", partition: 0, replicas: [3] });
  calls.length = 0;
  await session.close();

  expect(calls).toMatchObject([
    ["skewClock", { nodes: ["all"], ms: 0 }],
    ["heal", {}],
    ["resume", { nodes: ["all"] }],
    ["start", { nodes: ["all"] }],
    ["waitUntilHealthy", {}],
    ["reassign", { topic: "orders", partition: 0, replicas: [1, 2] }],
    ["configureTopic", { topic: "orders", config: { "flush.ms": null } }],
  ]);
});

test("the eviction of a running client is a fault in the timeline", async () => {
  const add = vi.fn<SessionDependencies["history"]["add"]>();
  const dependencies = { history: { add }, operationsOf: ignore } as unknown as SessionDependencies;
  const session = new ClusterSession(dependencies, SIGNALS, ignore);
  vi.spyOn(session, "expireClients").mockResolvedValue(["billing"]);

  await session.evictClients([5]);

  expect(add.mock.calls).toEqual([
    ["expire-member", "The session of a member of group billing expired"],
  ]);
});

test("beside a node that is down, a cancelled session still waits to take back a topic's change", async () => {
  const abortion = new AbortController();
  const stops: (boolean | undefined)[] = [];
  const dependencies = {
    operationsOf: (caller: Caller) => ({
      reassign: () => Promise.resolve({ previous: [stops.push(caller.hasStoppedWaiting?.())] }),
    }),
    state: { nodes: [{ state: "killed" }], links: { all: [] }, faults: { active: [] } },
    gate: { open: ignore },
    history: { onApplicationRunning: ignore },
  } as unknown as SessionDependencies;
  const signals = { cancelled: abortion.signal, aborted: abortion.signal };
  const session = new ClusterSession(dependencies, signals, ignore);
  await session.inject({ kind: "reassign", topic: "orders", partition: 0, replicas: [3] });
  abortion.abort();
  await session.close();

  expect(stops).toEqual([false, false]);
});
