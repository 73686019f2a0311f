import { describe, expect, test } from "vitest";
import { Recovery } from "../../../../../src/harness/engine/phases/recovery.ts";
import type { HeldRequest } from "../../../../../src/harness/faults/target.ts";
import { ScriptedState } from "./support.ts";

const NEVER = new AbortController().signal;
const PIPELINE = { feed: "topic:orders", expect: ["topic:invoices"] };
const WRITE: HeldRequest = {
  id: 0,
  api: "Produce",
  clientId: "app",
  clientPort: 40_000,
  groups: [],
  transactionalIds: [],
  isAcksAll: true,
  node: 2,
  topic: "invoices",
  partition: 0,
  leader: 2,
  replicas: [1, 2, 3],
};
const COMMIT: HeldRequest = {
  ...WRITE,
  api: "OffsetCommit",
  groups: ["billing"],
  isAcksAll: false,
};

/** Lets each tick accept an id, and deliver all ids up to the one that `limit` returns. */
function setUp(limit: () => number, onTick: (state: ScriptedState) => void = () => undefined) {
  const state = new ScriptedState();
  state.deliver(10, 5);
  state.onTick = () => {
    const accepted = state.delivery.accepted + 1;
    state.deliver(accepted, Math.min(accepted, limit()));
    onTick(state);
  };
  return { state, recovery: new Recovery(state, PIPELINE) };
}

describe("while a node stays down", () => {
  test("the wait ends with the first request that its successor serves", async () => {
    const { state, recovery } = setUp(
      () => Infinity,
      (each) => each.send("Produce", { topic: "invoices" }),
    );
    const startMs = state.nowMs;
    expect(await recovery.waitUntilServed(WRITE, NEVER)).toBe(true);
    expect(state.nowMs - startMs).toBe(1_000);
    expect(await recovery.waitForProgress(NEVER)).toBeNull();
  });

  test.for([
    ["writes only elsewhere", { topic: "other" }],
    ["writes to the wrong broker", { topic: "invoices", errors: ["NOT_LEADER_OR_FOLLOWER"] }],
  ] as const)("a client that %s has stalled, even if it catches up later", async ([, options]) => {
    let limit = 5;
    const { recovery } = setUp(
      () => limit,
      (each) => each.send("Produce", options),
    );
    expect(await recovery.waitUntilServed(WRITE, NEVER)).toBe(false);
    limit = Infinity;
    const setback = await recovery.waitForProgress(NEVER);
    expect(await recovery.waitUntilDrained(NEVER, setback)).toMatchObject({
      stalls: [{ pending: "inputs", downNode: 2 }],
      doubts: [],
    });
  });

  test("an application that delivers everything need not use the partition again", async () => {
    const { recovery } = setUp(() => Infinity);
    expect(await recovery.waitUntilServed(WRITE, NEVER)).toBe(false);
    expect(await recovery.waitForProgress(NEVER)).toBeNull();
  });

  test("a consumer that keeps working but never commits again has stalled", async () => {
    const { state, recovery } = setUp(
      () => Infinity,
      (each) => each.send("Heartbeat", { group: "billing" }),
    );
    state.lags.set("billing", { pending: 7, committed: 3, timeMs: state.nowMs });
    await recovery.waitUntilServed(COMMIT, NEVER);
    expect(await recovery.waitForProgress(NEVER)).toMatchObject({
      stalls: [{ pending: "records", count: 7, group: "billing", downNode: 2 }],
    });
  });

  test("a producer without a sink that never writes to the partition again is in doubt", async () => {
    const recovery = new Recovery(new ScriptedState(), {});
    await recovery.waitUntilServed(WRITE, NEVER);
    const setback = await recovery.waitForProgress(NEVER);
    expect(setback?.stalls).toEqual([]);
    expect(setback?.doubts[0]?.reason).toContain("No write to invoices-0 reached its new leader");
  });
});
