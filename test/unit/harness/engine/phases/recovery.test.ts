import { describe, expect, test } from "vitest";
import { Recovery } from "../../../../../src/harness/engine/phases/recovery.ts";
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
      isSinkUnreadable: true,
    });
  });

  test.for([20, 15])(
    "ends with %i of 20 ids although a group follows endless traffic of its own",
    async (arrived) => {
      const { state, recovery } = withBacklog(20, 20);
      state.deliver(20, arrived);
      let committed = 0;
      state.onTick = () => {
        committed += 10;
        if (committed > 10_000) throw new Error("The wait does not end.");
        state.lags.set("heartbeats", { pending: 30, committed, timeMs: state.nowMs });
      };
      state.tick();
      expect((await recovery.waitUntilDrained(NEVER)) === null).toBe(arrived === 20);
    },
  );
});

test("a consumer without a sink has stalled if it has a lag and no longer fetches", async () => {
  const state = new ScriptedState();
  state.sendSteadily("Fetch");
  state.send("OffsetCommit", { group: "billing" });
  state.lags.set("billing", { pending: 7, committed: 3, timeMs: state.nowMs });
  const setback = await new Recovery(state, { feed: "topic:orders" }).waitForProgress(NEVER);
  expect(setback?.stalls).toMatchObject([{ pending: "records", count: 7, group: "billing" }]);
});

test("a slow consumer without a sink has recovered if it commits, even without a Fetch", async () => {
  const state = new ScriptedState();
  state.sendSteadily("Fetch");
  state.send("OffsetCommit", { group: "billing" });
  let committed = 0;
  state.onTick = () => {
    committed += 1;
    state.lags.set("billing", { pending: 500, committed, timeMs: state.nowMs });
  };
  state.tick();
  expect(await new Recovery(state, { feed: "topic:orders" }).waitForProgress(NEVER)).toBeNull();
});

describe("a gateway that rejects input after a fault", () => {
  const GATEWAY = { feed: "http://localhost:8080/", expect: ["topic:orders"] };

  test("has not recovered because an older id arrives", async () => {
    const state = new ScriptedState();
    state.deliver(20, 19);
    state.tick();
    state.onTick = () => state.deliver(20, 20);
    const setback = await new Recovery(state, GATEWAY).waitForProgress(NEVER);
    expect(setback?.doubts[0]?.reason).toContain("accepted no input");
  });

  test("gets the time to work off its backlog", async () => {
    const state = new ScriptedState();
    state.deliver(100, 0);
    state.tick();
    state.onTick = () => {
      const arrived = state.delivery.arrived + 1;
      state.deliver(arrived < 100 ? 100 : 101, arrived);
    };
    expect(await new Recovery(state, GATEWAY).waitForProgress(NEVER)).toBeNull();
  });
});

test("the ids of other instances get the time to arrive after one has fallen silent", async () => {
  const state = new ScriptedState();
  state.deliver(20, 15);
  state.tick();
  state.onTick = () => state.deliver(20, Math.min(20, state.delivery.arrived + 1));
  const earlier = { stalls: [], doubts: [{ reason: "One is silent.", remedy: "" }] };
  const recovery = new Recovery(state, { expect: ["topic:orders"] });
  expect(await recovery.waitUntilDrained(NEVER, earlier)).toEqual(earlier);
  expect(state.delivery.arrived).toBe(20);
});

describe("catching up after a fault", () => {
  /** A pipeline that takes and delivers ten ids a second, and lacks the id at index 5 until `hasArrived`. */
  function withGap(hasArrived: () => boolean) {
    const state = new ScriptedState();
    const feed = { isOn: true, count: 10 };
    state.onTick = () => {
      feed.count += feed.isOn ? 10 : 0;
      state.deliver(feed.count, feed.count);
      if (hasArrived()) return;
      const arrived = feed.count - 1;
      state.delivery = { ...state.delivery, arrived, arrivals: arrived, firstPendingIndex: 5 };
    };
    state.tick();
    return { state, feed, recovery: new Recovery(state, PIPELINE) };
  }

  test("waits for an id that is late, although newer ones arrive", async () => {
    let dueMs = Infinity;
    const { state, recovery } = withGap(() => dueMs !== Infinity && state.nowMs >= dueMs);
    dueMs = state.nowMs + 25_000;
    expect(await recovery.waitUntilCaughtUp(NEVER)).toBeNull();
    expect(state.nowMs).toBe(dueMs);
  });

  test("waits only once for an id that never arrives, and calls that no stall", async () => {
    const { state, feed, recovery } = withGap(() => false);
    const startMs = state.nowMs;
    const setback = await recovery.waitUntilCaughtUp(NEVER);
    feed.isOn = false;
    expect(setback).toMatchObject({ hasOverdueIds: true });
    expect(await recovery.waitUntilDrained(NEVER, setback)).toBeNull();
    expect((state.nowMs - startMs) / recovery.timeoutMs).toSatisfy(
      (ratio: number) => ratio > 1 && ratio < 1.5,
    );
  });

  test("finds a stall if the group never commits the record of that id", async () => {
    const { state, feed, recovery } = withGap(() => false);
    state.lags.set("billing", { pending: 1, committed: 5, timeMs: state.nowMs });
    const setback = await recovery.waitUntilCaughtUp(NEVER);
    feed.isOn = false;
    expect((await recovery.waitUntilDrained(NEVER, setback))?.stalls).toMatchObject([
      { group: "billing", count: 1 },
    ]);
  });
});

describe("a pipeline that exits by itself after a fault", () => {
  test("gets the whole recovery timeout for its restart", async () => {
    const state = new ScriptedState();
    const recovery = new Recovery(state, PIPELINE);
    const exitMs = state.nowMs + recovery.timeoutMs - 5_000;
    state.deliver(10, 5);
    state.onTick = () => {
      if (state.nowMs === exitMs) state.restartCount += 1;
      if (state.nowMs === exitMs + 20_000) state.deliver(10, 10);
    };
    expect(await recovery.waitForProgress(NEVER)).toBeNull();
  });

  test("has not recovered if it keeps exiting", async () => {
    const state = new ScriptedState();
    state.deliver(10, 5);
    state.onTick = () => void (state.restartCount += 1);
    expect(await new Recovery(state, PIPELINE).waitForProgress(NEVER)).not.toBeNull();
  });
});

describe("on an external cluster", () => {
  test("a pipeline that works off an older backlog has not stalled", async () => {
    const state = new ScriptedState();
    const endMs = state.nowMs + 200_000;
    state.deliver(10, 5);
    state.onTick = () => {
      if (state.nowMs < endMs) state.backlogProgress += 1;
      else state.deliver(10, 10);
    };
    expect(await new Recovery(state, PIPELINE).waitUntilDrained(NEVER)).toBeNull();
  });

  test("the timeout exceeds the session that the broker gives a member of the consumer protocol", () => {
    const state = new ScriptedState();
    state.send("ConsumerGroupHeartbeat", { group: "billing" });
    expect(new Recovery(state, { target: "staging:9092" }).timeoutMs).toBe(60_000);
    expect(new Recovery(state, {}).timeoutMs).toBe(30_000);
  });
});
