import { expect, test } from "vitest";
import { waitForBaseline } from "../../../../../src/harness/engine/phases/baseline.ts";
import { ScriptedState } from "./support.ts";

function setUp({ fedPartitionCount = 1 } = {}) {
  const state = new ScriptedState();
  const startMs = state.nowMs;
  const feed = { startMs: null as number | null };
  const waits: [subject: string, afterMs: number][] = [];
  const baseline = () =>
    waitForBaseline({
      state,
      tracker: { fedPartitionCount, startFeed: () => (feed.startMs = state.nowMs) },
      config: { options: { feed: "topic:orders", expect: ["topic:invoices"] } },
      deadlineMs: startMs + 60_000,
      signal: new AbortController().signal,
      onWait: (subject) => waits.push([subject, state.nowMs - startMs]),
    });
  return { state, startMs, feed, waits, baseline };
}

test("feeds a topic only once the application fetches from it, and names each wait", async () => {
  const { state, startMs, feed, waits, baseline } = setUp();
  state.onTick = () => {
    if (state.nowMs === startMs + 20_000) state.send("Fetch");
    if (feed.startMs !== null) state.deliver(5, 5);
  };
  expect(await baseline()).toBeNull();
  expect(feed.startMs).toBe(startMs + 21_000);
  expect(waits.slice(0, 2)).toEqual([
    ["the application to fetch from orders", 0],
    ["the first inputs to reach topic:invoices", 21_000],
  ]);
});

test.each([
  { when: "once the application fetches from all its partitions", lastMs: 4_000, feedMs: 4_000 },
  { when: "after a while if a partition is never fetched", lastMs: Infinity, feedMs: 11_000 },
])("feeds a topic $when", async ({ lastMs, feedMs }) => {
  const { state, startMs, feed, baseline } = setUp({ fedPartitionCount: 2 });
  state.send("Fetch");
  state.onTick = () => {
    if (state.nowMs === startMs + lastMs) state.send("Fetch", { partition: 1 });
    if (feed.startMs !== null) state.deliver(5, 5);
  };
  expect(await baseline()).toBeNull();
  expect(feed.startMs).toBe(startMs + feedMs);
});

test("names the topic that the application reads instead of the fed one", async () => {
  const { state, feed, baseline } = setUp();
  state.send("Fetch", { topic: "order" });
  expect((await baseline())?.reason).toBe(
    "The application never fetched from orders, only from order.",
  );
  expect(feed.startMs).toBeNull();
});

test("doubts the description long before the start timeout if no input arrives", async () => {
  const { state, startMs, baseline } = setUp();
  state.send("Fetch");
  state.deliver(40, 0);
  const doubt = await baseline();
  expect(doubt?.reason).toContain("none of 40 accepted inputs reached topic:invoices");
  expect(doubt?.remedy).toContain("does not create its output topic, pass --topic");
  expect(state.nowMs - startMs).toBeLessThan(20_000);
});

test("waits for the first input as long as the group works off an older backlog", async () => {
  const { state, startMs, baseline } = setUp();
  state.send("Fetch");
  state.deliver(40, 0);
  state.onTick = () => {
    if (state.nowMs < startMs + 200_000) state.backlogProgress += 1;
    else state.deliver(40, 40);
  };
  expect(await baseline()).toBeNull();
});
