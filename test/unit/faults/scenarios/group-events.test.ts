import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { ClusterError } from "../../../../src/client/errors.ts";
import type { ApplicationControl } from "../../../../src/faults/model/application.ts";
import type {
  HeldRequest,
  TargetSession,
  TriggerApi,
} from "../../../../src/faults/model/fault-target.ts";
import type { ScenarioStep } from "../../../../src/faults/model/plan.ts";
import { FakeTarget } from "../fake-target.ts";
import { playStep } from "../play.ts";

beforeEach(
  () =>
    void vi.useFakeTimers({
      toFake: ["setTimeout", "clearTimeout", "performance", "hrtime", "Date"],
    }),
);
afterEach(() => void vi.useRealTimers());

const pause = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

/**
 * Plays a step against a consumer that sends a request of the awaited APIs every 20 ms, in rotation. Returns the events in
 * their order, the sentences, and the time for which each request was held, by API.
 */
async function play(
  step: ScenarioStep,
  control: Partial<ApplicationControl> = {},
  target = new FakeTarget([]),
  canEvict = true,
) {
  const inner = await target.open({ scenario: null, apis: [] });
  const events: string[] = [];
  const bursts: number[] = [];
  const drains: number[] = [];
  const heldMs = new Map<TriggerApi, number>();
  const sinceMs = new Map<number, number>();
  let id = 0;
  const session: TargetSession = {
    ...inner,
    async next({ apis, timeoutMs }) {
      await pause(Math.min(20, timeoutMs));
      const own = apis.filter((api) => api !== "ConsumerGroupHeartbeat");
      const api = own[(id += 1) % own.length]!;
      const clientPort = api === "Produce" ? 40_001 : 40_000;
      return { id, api, clientPort, topic: "invoices", groups: ["billing"] } as never;
    },
    keepHeld: (request) => Promise.resolve(void sinceMs.set(request.id, Date.now())),
    endHold({ id: held, api }: HeldRequest) {
      heldMs.set(api, Math.max(heldMs.get(api) ?? 0, Date.now() - sinceMs.get(held)!));
      return Promise.resolve();
    },
    inject: () => pause(1_500).then(() => void events.push("rebalance")),
    borrowPartitions: (group) => (events.push("return"), target.borrow(group)),
    expire: (_, { api }) => Promise.resolve(canEvict && events.push(`eviction at ${api}`) > 0),
  };
  const send = (count: number) => (
    bursts.push(count),
    Promise.resolve(Array.from({ length: count }))
  );
  const application = {
    ...target.application,
    output: { topics: ["invoices"], carriesCommits: (port: number) => port === 40_000 },
    feed: {
      sendBurst: () => send(30),
      send: ({ length }: unknown[]) => send(length),
      haveArrived: () => false,
      whileDrained: (action: () => Promise<void>) => (drains.push(events.length), action()),
    },
    groups: () => [{ name: "billing", commitApis: ["OffsetCommit"] }],
    queuedInputs: () => Promise.resolve(["orders-0"]),
    waitForRecovery: () => Promise.resolve(events.push("wait") > 0),
    ...control,
  } as ApplicationControl;
  const sentences: string[] = [];
  let skip: string | undefined;
  const log = (sentence: string, isSkipped?: boolean): void => {
    if (isSkipped === true) skip = sentence;
    else sentences.push(sentence);
  };
  const onPlayedAs = vi.fn();
  await playStep(step, { session, application, log, onPlayedAs });
  return { events, bursts, drains, heldMs, sentences, skip, playedAs: onPlayedAs.mock.calls[0] };
}

const kindOf = (event: string) => event.split(" ")[0];

test("each event is followed by each other one, after a wait for the recovery", async () => {
  const { events, skip } = await play({ scenario: "group-events" });
  const played = events.filter((_, index) => index % 2 === 1);
  const pairs = played.slice(1).map((each, index) => `${kindOf(played[index]!)} ${kindOf(each)}`);
  expect(events.filter((_, index) => index % 2 === 0)).toEqual(played.map(() => "wait"));
  expect(new Set(pairs.slice(1)).size).toBe(6);
  expect(played.filter((each) => kindOf(each) === "eviction")).toEqual([
    "eviction at Heartbeat",
    "eviction at Heartbeat",
    "eviction at Heartbeat",
    "eviction at OffsetCommit",
  ]);
  expect(skip).toBeUndefined();
});

test("one eviction meets no record in progress, whose commit would tell the application first", async () => {
  const { events, bursts, drains } = await play({ scenario: "group-events", inputCount: 30 });
  expect(drains.map((index) => events[index])).toEqual(["eviction at Heartbeat"]);
  expect(bursts).toEqual([0, 30, 30, 30, 30, 30, 30, 30]);
});

test("a group that never commits learns of each eviction from a heartbeat", async () => {
  const groups = () => [{ name: "billing", commitApis: [] }];
  const { events } = await play({ scenario: "group-events" }, { groups });
  expect(events.at(-1)).toBe("eviction at Heartbeat");
});

test("stated-scope: group-events has nothing to test if no member can be evicted", async () => {
  const { skip } = await play({ scenario: "group-events" }, {}, new FakeTarget([]), false);
  expect(skip).toBe("No member was evicted.");
});

test("a group that sends no request is named, and does not hold the step up for long", async () => {
  const groups = () => ["billing", "idle"].map((name) => ({ name, commitApis: [] }));
  const startMs = Date.now();
  const { sentences } = await play({ scenario: "group-events" }, { groups });
  expect(sentences).toContain('No member of group "idle" could be evicted at a heartbeat.');
  expect(Date.now() - startMs).toBeLessThan(60_000);
});

test("harm-stays: no event follows one from which the application has not recovered", async () => {
  const waitForRecovery = vi.fn().mockResolvedValueOnce(true).mockResolvedValue(false);
  const { events, skip } = await play({ scenario: "group-events" }, { waitForRecovery });
  expect([events, skip]).toEqual([["eviction at Heartbeat"], undefined]);
});

test("the output waits until the partitions are back, and a member waits a second to join", async () => {
  const end = vi.fn();
  const dependencies = { list: () => [], add: () => ({ hits: [], waitForHit: vi.fn(), end }) };
  const { heldMs } = await play({ scenario: "partition-return" }, { dependencies });
  expect(heldMs.get("Produce")).toBeCloseTo(5_000, -3);
  expect(heldMs.get("JoinGroup")).toBeCloseTo(1_000, -3);
  expect(end.mock.calls).toEqual([["release"]]);
});

test.for<[string, number, string[], number]>([
  ["is slow", 5_000, ["invoices"], 30],
  ["is faster", 5, ["invoices"], 120],
  ["must be busy until it has joined again, because its output cannot be held", 5, [], 960],
  ["is too fast for that", 0.1, [], 480],
])("the burst fits a consumer that %s", async ([, recordMs, topics, expected]) => {
  let busyUntilMs = 0;
  const send = (length: number) => {
    busyUntilMs = Date.now() + length * recordMs;
    return Promise.resolve(Array.from({ length }));
  };
  const control = {
    output: { topics, carriesCommits: () => false },
    feed: {
      sendBurst: () => send(30),
      send: vi.fn(({ length }: unknown[]) => send(length)),
      haveArrived: () => Date.now() >= busyUntilMs,
    },
  };
  await play({ scenario: "partition-return" }, control as never);
  expect(control.feed.send.mock.lastCall?.[0]).toHaveLength(expected);
});

test.for<[string, string[]]>([
  ["no record is queued", []],
  ["only a partition that stays has a queue", ["orders-1"]],
])("stated-scope: partition-return has nothing to test if %s", async ([, queues]) => {
  const queuedInputs = () => Promise.resolve(queues);
  const { skip, playedAs } = await play({ scenario: "partition-return" }, { queuedInputs });
  expect(skip).toMatch(/^No event met queued records/);
  expect(playedAs).toEqual(["partition-return", { inputCount: 0 }]);
});

test("the replay of a step that has met no queue needs none", async () => {
  const queuedInputs = () => Promise.resolve([]);
  const { skip, bursts } = await play(
    { scenario: "group-events", inputCount: 0 },
    { queuedInputs },
  );
  expect([skip, Math.max(...bursts)]).toEqual([undefined, 0]);
});

test.for<[string, FakeTarget["borrow"]]>([
  ["the new member gets no partition", () => Promise.resolve([])],
  ["the group cannot be joined", () => Promise.reject(new ClusterError("INVALID_STATE", "No."))],
  ["the group does not rebalance", () => Promise.reject(new ClusterError("TIMEOUT", "No."))],
])("partition-return has nothing to test if %s", async ([, borrow]) => {
  const target = Object.assign(new FakeTarget([]), { borrow });
  const { skip, sentences } = await play({ scenario: "partition-return" }, {}, target);
  expect([skip, sentences.length]).toEqual([expect.stringMatching(/^No partition moved/), 1]);
});

test("a step claims no result if the run ends before a partition has moved", async () => {
  const target = new FakeTarget([]);
  target.borrow = () => (void target.cancel(), Promise.resolve([]));
  const { skip, sentences } = await play({ scenario: "partition-return" }, {}, target);
  expect([skip, sentences]).toEqual([undefined, []]);
});
