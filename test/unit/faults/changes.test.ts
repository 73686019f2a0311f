import { afterEach, beforeEach, expect, test, vi } from "vitest";
import type { FeedControl } from "../../../src/faults/model/application.ts";
import { SCENARIOS } from "../../../src/faults/scenarios/table.ts";
import { playScenario } from "../../../src/faults/play.ts";
import type { TopicOverview } from "../../../src/faults/model/fault-target.ts";
import { FakeTarget } from "./fake-target.ts";

/** A real target returns the same held request to each call of `next`. */
const WITH_LOOKUP = ["Fetch", "Fetch", "ListOffsets", "ListOffsets"] as const;

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** Plays a scenario with a feed into `orders`, and returns the calls. */
async function play(
  name: keyof typeof SCENARIOS,
  target: FakeTarget,
  { getsInput = true } = {},
): Promise<string> {
  const feed: FeedControl = {
    variants: [],
    abortCopies: () => Promise.resolve(false),
    isStored: true,
    repeat: () => Promise.resolve([]),
    waitForOutput: () => Promise.resolve(true),
    send: () => Promise.resolve(target.calls.push("send")).then(() => []),
    arrivedCount: () => 0,
    haveArrived: () => true,
    pileUp: () => Promise.resolve([]),
    sendBurst: () => Promise.resolve(),
    partitionCount: () => 1,
    endWithMarkers: () => Promise.resolve([]),
    whileSilent: (action) => action(),
    topic: "orders",
    inputCount: () => 0,
    waitForInputs: () => Promise.resolve(getsInput),
    usePartitions: (count) => void target.calls.push(`feed ${count} partitions`),
    remove: (removal) => Promise.resolve(void target.calls.push(`remove ${removal}`)),
    whileDrained: (action) => action(),
  };
  const session = await target.open({ scenario: name, apis: SCENARIOS[name].apis });
  const log = (_sentence: string, isSkipped?: boolean): void => {
    if (isSkipped === true) target.calls.push("skip");
  };
  const context = { session, application: { ...target.application, feed }, log };
  const playing = playScenario(SCENARIOS[name], {}, context);
  await vi.runAllTimersAsync();
  await playing;
  return target.calls.join(" | ");
}

function withTopics(target: FakeTarget, ...changes: Partial<TopicOverview>[]): FakeTarget {
  const topics = changes.map((change) => ({ ...target.overview.topics[0]!, ...change }));
  target.overview = { ...target.overview, topics };
  return target;
}

test("reassignment replaces the leader with a spare broker, or else only removes it", async () => {
  expect(await play("reassignment", new FakeTarget(["Produce"]))).toContain('"replicas":[1,3]');
  const target = new FakeTarget(["Produce"]);
  target.overview = { ...target.overview, brokerIds: [1, 2, 3, 4] };
  expect(await play("reassignment", target)).toContain('"replicas":[4,1,3]');
});

test("reassignment does not go below min.insync.replicas", async () => {
  const target = withTopics(new FakeTarget(["Produce"]), { minInsyncReplicas: 3 });
  expect(await play("reassignment", target)).toBe("open reassignment | skip");
});

test("the feed uses a new partition only if a consumer looks up its offset", async () => {
  const name = "added-input-partition";
  const target = new FakeTarget(WITH_LOOKUP);
  expect(await play(name, target)).toContain("feed 2 partitions");
  expect(await play(name, new FakeTarget(["Fetch"]))).not.toContain("feed");
});

test("nothing releases the lookup of a new partition before the feed has written there", async () => {
  const target = new FakeTarget(WITH_LOOKUP);
  target.overview = { ...target.overview, groups: ["billing", "shipping"] };
  const calls = await play("added-input-partition", target);
  expect(calls.match(/"keepsHolding":true/g)).toHaveLength(2);
  expect(calls.indexOf("release")).toBeGreaterThan(calls.indexOf("feed 2 partitions"));
});

test("a new partition that gets no input is not tested", async () => {
  const target = new FakeTarget(WITH_LOOKUP);
  expect(await play("added-input-partition", target, { getsInput: false })).toContain("skip");
});

test("a new partition that no consumer finds is not tested, unless the consumers have stopped", async () => {
  const name = "added-input-partition";
  const fetching = new FakeTarget(Array.from({ length: 10 }, () => "Fetch"));
  expect(await play(name, fetching)).toMatch(/add-partitions.*skip$/);
  expect(await play(name, new FakeTarget(["Fetch"]))).not.toContain("skip");
});

test.for<Partial<TopicOverview>[]>([
  [{ isCompacted: true }],
  [{}, { name: "app-counts-repartition" }],
])("no partition is added if state depends on the partition count (%#)", async (topics) => {
  const target = withTopics(new FakeTarget(["Produce"]), ...topics);
  expect(await play("added-output-partition", target)).not.toContain("add-partitions");
});

test.for([
  ["a table beside the input of a group", "clicks-table", ["billing"], false],
  ["the input of a group that stores its offsets elsewhere", "orders", ["billing"], true],
  ["any topic, if there is no group", "payments", [], true],
] as const)("reads without a group of %s", async ([, topic, groups, isAdded]) => {
  const target = new FakeTarget(["Produce"]);
  target.overview = { ...target.overview, groups, topicsReadWithoutGroup: [topic] };
  expect((await play("added-output-partition", target)).includes("add-partitions")).toBe(isAdded);
});

test("no input partition is added unless a group subscribes", async () => {
  const target = new FakeTarget(["Fetch"]);
  target.overview = { ...target.overview, groups: [] };
  expect(await play("added-input-partition", target)).not.toContain("add-partitions");
});

test.for([
  ["retention", "records"],
  ["recreated-topic", "topic"],
] as const)(
  "%s feeds input before and after the removal, and lets no fetch pass between",
  async ([name, removal]) => {
    expect(await play(name, new FakeTarget(["Fetch"]))).toContain(
      `send | remove ${removal} | send`,
    );
  },
);
