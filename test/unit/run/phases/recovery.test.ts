import { describe, expect, test } from "vitest";
import { Recovery } from "../../../../src/run/phases/recovery.ts";
import { ScriptedState } from "./support.ts";

const NEVER = new AbortController().signal;
const PIPELINE = { feed: "topic:orders", expect: ["topic:invoices"] };

describe("a producer after a fault", () => {
  test("has recovered when a write succeeds, even a whole burst interval later", async () => {
    const state = new ScriptedState();
    state.sendSteadily("Produce", { timeoutMs: 30_000 });
    const burstMs = state.nowMs + 40_000;
    state.onTick = () => (state.nowMs === burstMs ? state.send("Produce") : undefined);
    expect(await new Recovery(state, {}).waitForProgress(NEVER)).toBeNull();
    expect(state.nowMs).toBe(burstMs);
  });

  test("has stalled if its last write failed and nothing follows", async () => {
    const state = new ScriptedState();
    state.sendSteadily("Produce");
    state.send("Produce", { errors: null });
    expect(await new Recovery(state, {}).waitForProgress(NEVER)).toMatchObject({
      stalls: [
        { process: "application", pending: "write", lastRequest: { api: "Produce", errors: null } },
      ],
      doubts: [],
    });
  });

  test("is only in doubt if it falls silent with nothing known to be pending", async () => {
    const state = new ScriptedState();
    state.sendSteadily("Produce");
    const setback = await new Recovery(state, {}).waitForProgress(NEVER);
    expect(setback?.stalls).toEqual([]);
    expect(setback?.doubts[0]?.reason).toContain("stopped writing at a fault");
  });
});

describe("draining a pipeline", () => {
  function withBacklog(accepted: number, arrived: number) {
    const state = new ScriptedState();
    state.sendSteadily("Fetch");
    const advance = (count: number): void => {
      state.deliver(accepted, count);
      state.lags.set("billing", {
        pending: accepted - count,
        committed: count,
        timeMs: state.nowMs,
      });
    };
    advance(arrived);
    return { state, advance, recovery: new Recovery(state, PIPELINE) };
  }

  test("waits far beyond the timeout for a slow consumer", async () => {
    const { state, advance, recovery } = withBacklog(20, 0);
    const startMs = state.nowMs;
    state.onTick = () => advance(Math.floor((state.nowMs - startMs) / 25_000));
    expect(await recovery.waitUntilDrained(NEVER)).toBeNull();
    expect(state.nowMs - startMs).toBe(500_000);
  });

  test("is a stall if the group stays behind", async () => {
    const { recovery } = withBacklog(20, 15);
    expect((await recovery.waitUntilDrained(NEVER))?.stalls).toMatchObject([
      { pending: "inputs", count: 5, topic: "orders", group: "billing" },
    ]);
  });

  test("leaves ids to the audit that the group has committed past", async () => {
    const { state, recovery } = withBacklog(20, 20);
    state.deliver(20, 15);
    expect(await recovery.waitUntilDrained(NEVER)).toEqual({ stalls: [], doubts: [] });
  });

  test("ends although a record is reprocessed for ever", async () => {
    const { state, recovery } = withBacklog(20, 15);
    state.onTick = () =>
      (state.delivery = { ...state.delivery, arrivals: state.delivery.arrivals + 1 });
    expect((await recovery.waitUntilDrained(NEVER))?.stalls).toHaveLength(1);
  });

  test("is no stall if the sink cannot be read", async () => {
    const { state, recovery } = withBacklog(20, 15);
    state.delivery = { ...state.delivery, sinkError: "The query failed." };
    expect(await recovery.waitUntilDrained(NEVER)).toMatchObject({
      stalls: [],
      doubts: [{ reason: "The query failed." }],
    });
  });
});

test("a consumer without a sink has stalled if it has a lag and no longer fetches", async () => {
  const state = new ScriptedState();
  state.sendSteadily("Fetch");
  state.send("OffsetCommit", { group: "billing" });
  state.lags.set("billing", { pending: 7, committed: 3, timeMs: state.nowMs });
  const setback = await new Recovery(state, { feed: "topic:orders" }).waitForProgress(NEVER);
  expect(setback?.stalls).toMatchObject([{ pending: "records", count: 7, group: "billing" }]);
});
