import { describe, expect, test } from "vitest";
import { ClusterError } from "../../../../src/client/errors.ts";
import type { OpenTransaction } from "../../../../src/console/api/types.ts";
import type { Group } from "../../../../src/client/groups.ts";
import { assess, type Witness } from "../../../../src/console/server/monitor/assessment.ts";
import { partitionLagsOf } from "../../../../src/console/server/monitor/lag.ts";
import { changesBetween } from "../../../../src/console/server/monitor/events.ts";
import { MAX_POINTS } from "../../../../src/console/server/monitor/history.ts";
import { IDLE_MS, Monitor } from "../../../../src/console/server/monitor/monitor.ts";
import type { BrokerReading, Reading } from "../../../../src/console/server/monitor/reader.ts";
import { EMPTY_SAMPLE, nextSample } from "../../../../src/console/server/monitor/sample.ts";
import { PATIENCE_MS, Poll } from "../../../../src/console/server/monitor/waits.ts";
import type { MetadataResponse } from "../../../../src/protocol/messages/03-metadata.ts";
import { ManualClock } from "../../../support/manual-clock.ts";

interface State {
  /** False if no active controller responds. */
  readonly isCurrent?: boolean;
  readonly topicId?: string;
  readonly partitionCount?: number;
  readonly leaderId?: number;
  readonly isr?: readonly number[];
  /** Null if broker 1 does not respond. */
  readonly highWatermark?: number | null;
  readonly committedOffset?: number;
  readonly isLate?: boolean;
  /** The brokers that list the open transaction `x`. */
  readonly coordinators?: readonly number[];
}

/** Describes three brokers with the topic `t` and, if it has an offset, the group `g` on broker 1. */
function readingOf(state: State = {}): Reading {
  const { topicId = "id", partitionCount = 1, leaderId = 1, isr = [1, 2, 3] } = state;
  const { highWatermark = 0, committedOffset, coordinators = [] } = state;
  const tableOf = (offset: number) => new Map([["t", new Map([[0, offset]])]]);
  const partitions = Array.from({ length: partitionCount }, (_, partitionIndex) => ({
    partitionIndex,
    leaderId,
    replicaNodes: [1, 2, 3],
    isrNodes: isr,
  }));
  const group = { groupId: "g", members: [], committedOffsets: tableOf(committedOffset ?? 0) };
  const brokerOf = (nodeId: number): BrokerReading =>
    highWatermark === null
      ? { isResponding: false, isLate: false, offsets: null, groups: null, transactions: null }
      : {
          isResponding: true,
          isLate: state.isLate ?? false,
          offsets: { logStart: tableOf(0), highWatermark: tableOf(highWatermark) },
          groups: nodeId === 1 && committedOffset !== undefined ? [group as unknown as Group] : [],
          transactions: coordinators
            .filter((coordinator) => coordinator === nodeId)
            .map((coordinator) => ({ transactionalId: "x", coordinator }) as OpenTransaction),
        };
  const metadata = {
    brokers: isr.map((nodeId) => ({ nodeId, host: "::1", port: nodeId })),
    topics: [{ name: "t", topicId, isInternal: false, partitions }],
  };
  return {
    metadata: metadata as unknown as MetadataResponse,
    isCurrent: state.isCurrent ?? true,
    quorum: null,
    minIsrs: new Map([["t", 2]]),
    brokers: new Map(isr.map((nodeId) => [nodeId, brokerOf(nodeId)])),
    drops: [],
  };
}

/** Returns the last of consecutive samples that are two seconds apart. */
function sampleOf(...states: State[]) {
  return states.reduce(
    (sample, state, index) => nextSample(sample, readingOf(state), index * 2000),
    EMPTY_SAMPLE,
  );
}

describe("without a supervisor", () => {
  test.each([
    ["its ISR responds", { isr: [1, 2] }, true],
    ["its leader does not respond", { highWatermark: null }, false],
    ["no active controller responds", { isCurrent: false }, false],
  ])("whether a partition is current if %s", (_case, state, expected) => {
    const sample = sampleOf(state);
    expect(sample.partitions.map(assess(sample, true).isCurrent)).toEqual([expected]);
  });

  test("the quorum is lost if most voters are offline, and unknown if no broker responds", () => {
    const sample = sampleOf({ isr: [3], isCurrent: false });
    const nodes = sample.nodes.map((node) => ({
      ...node,
      roles: ["broker", "controller"] as const,
    }));
    expect(assess({ ...sample, nodes }, true).outage?.explanation.join(" ")).toMatch(
      /^The controller quorum is lost.* Node 1 is offline. Node 2 is offline. Start, .* these nodes.$/,
    );
    expect(assess({ ...sample, nodes }, false).outage).toMatchObject({ isQuorumLost: false });
  });

  test("a group whose coordinator does not respond is only the last known, and the list is incomplete", () => {
    const sample = sampleOf({ committedOffset: 0 }, { highWatermark: null });
    expect(sample.groups.get("g")?.summary.isCurrent).toBe(false);
    expect(assess(sample, true)).toMatchObject({ hasAllGroups: false, hasAllTransactions: false });
  });
});

test("a group's lag is incomplete while a partition has no committed offset, which is listed too", () => {
  const state = { highWatermark: 100, committedOffset: 100 };
  expect(sampleOf(state).groups.get("g")?.summary).toMatchObject({ lag: 0, isLagComplete: true });
  const { groups, topics } = sampleOf({ ...state, partitionCount: 3 });
  const { group, summary } = groups.get("g")!;
  expect(summary).toMatchObject({ lag: 0, isLagComplete: false });
  expect(partitionLagsOf(group, topics).map(({ lag }) => lag)).toEqual([0, null, null]);
});

test("a group's lag is incomplete while a partition's leader does not respond, although the coordinator does", () => {
  const state = { leaderId: 2, highWatermark: 100, committedOffset: 100 };
  const reading = readingOf(state);
  const silent = readingOf({ highWatermark: null }).brokers.get(2)!;
  const brokers = new Map([...reading.brokers, [2, silent]]);
  const { groups } = nextSample(sampleOf(state), { ...reading, brokers }, 2000);
  expect(groups.get("g")?.summary).toMatchObject({ isCurrent: true, lag: 0, isLagComplete: false });
});

describe("a share group with a high watermark of 10", () => {
  const at = (startOffset: number, lag: number | null) => [
    { topic: "t", partition: 0, startOffset, lag },
  ];

  test.each([
    [
      "the lag that its coordinator reports",
      at(2, 5),
      { lag: 5, isLagComplete: true, topics: ["t"] },
      [2, 5],
    ],
    [
      "an incomplete lag if its coordinator has none",
      at(2, null),
      { lag: null, isLagComplete: false, beyondEndCount: 0 },
      [2, null],
    ],
    [
      "a mark if its start offset is beyond the end",
      at(12, null),
      { isLagComplete: false, beyondEndCount: 1 },
      [12, null],
    ],
    [
      "an incomplete lag if its offsets cannot be read",
      null,
      { lag: null, isLagComplete: false },
      [],
    ],
  ])("has %s", (_case, shareOffsets, expected, row) => {
    const reading = readingOf({ highWatermark: 10 });
    const read = {
      groupId: "g",
      type: "share",
      members: [],
      committedOffsets: new Map(),
      shareOffsets,
    };
    const coordinator = { ...reading.brokers.get(1)!, groups: [read as unknown as Group] };
    const brokers = new Map([...reading.brokers, [1, coordinator]]);
    const { groups, topics } = nextSample(EMPTY_SAMPLE, { ...reading, brokers }, 0);
    const { group, summary } = groups.get("g")!;
    expect(summary).toMatchObject({ ...expected, dropped: null });
    expect(
      partitionLagsOf(group, topics).flatMap((each) => [each.committedOffset, each.lag]),
    ).toEqual(row);
  });
});

test("an outage names the brokers to wipe if the controllers have lost their disks", () => {
  const loss = { formerVoterIds: [], strandedBrokerIds: [1] };
  const supervisor = { nodes: [], activeFaults: { links: [] }, wipes: { loss } };
  const { outage } = assess(sampleOf({ isCurrent: false }), true, supervisor as unknown as Witness);
  expect(outage?.explanation.at(-1)).toMatch(/also wipe and start node 1.$/);
});

describe("a sample", () => {
  test.each([
    [{}, []],
    [{ isr: [1, 2] }, ["under-replicated"]],
    [{ isr: [1] }, ["under-min-isr", "under-replicated"]],
    [{ isr: [], leaderId: -1 }, ["offline"]],
  ])("of %j has the problems %j", (state, problems) => {
    expect(sampleOf(state).partitions).toMatchObject([{ problems }]);
  });

  test.each([
    ["a topic that grows", [{ highWatermark: 10 }, { highWatermark: 30 }], 10],
    ["a log that has lost records", [{ highWatermark: 10 }, { highWatermark: 4 }], 0],
    ["a leader's first response", [{ highWatermark: null }, { highWatermark: 900 }], 0],
    ["a topic that was created again", [{}, { topicId: "new", highWatermark: 9 }], null],
  ])("has the throughput of %s", (_name, states, rate) => {
    expect(sampleOf(...states).topics.get("t")?.summary.recordsPerSecond).toBe(rate);
  });

  test("keeps a group and its lag while the brokers do not respond, and not after its deletion", () => {
    const lagging = { highWatermark: 10, committedOffset: 3 };
    expect(sampleOf(lagging, { highWatermark: null }).groups.get("g")?.summary.lag).toBe(7);
    expect(sampleOf(lagging, {}).groups.size).toBe(0);
  });

  test("keeps a transaction while its coordinator does not respond, and lists it once while it moves", () => {
    const open = { coordinators: [1] };
    const silent = { highWatermark: null };
    expect(sampleOf(open, silent).transactions).toMatchObject([{ coordinator: 1 }]);
    expect(sampleOf(open, { coordinators: [1, 2] }).transactions).toHaveLength(1);
    expect(sampleOf(open, silent, { isr: [2, 3] }).transactions).toEqual([]);
  });

  test.each([
    [{ highWatermark: 1, committedOffset: 3 }, 1],
    [{ highWatermark: 0, committedOffset: 3 }, 1],
    [{ highWatermark: 1, committedOffset: 3, isLate: true }, 0],
  ])("of %j has no lag, and %i commits beyond the log's end", (state, beyondEndCount) => {
    const { summary } = sampleOf(state).groups.get("g")!;
    expect(summary).toMatchObject({ lag: null, isLagComplete: false, beyondEndCount });
  });

  test("lists a fenced broker with its last address", () => {
    expect(sampleOf({}, { isr: [1, 2] }).nodes[2]).toMatchObject({
      address: "[::1]:3",
      isOnline: false,
      replicaCount: 1,
    });
  });
});

test("the loss of a broker that leads 10,000 partitions is three events", () => {
  const before = { partitionCount: 10_000 };
  const after = { ...before, leaderId: 2, isr: [3, 2] };
  expect(changesBetween(sampleOf(before), sampleOf(after)).map((e) => e.description)).toEqual([
    "Broker 1 is offline",
    "The leader of t-0 changed from node 1 to node 2 (and 9999 similar changes)",
    "The ISR of t-0 changed from [1, 2, 3] to [2, 3] (and 9999 similar changes)",
  ]);
});

test("the example of many changes is about a topic of the user", () => {
  const topic = sampleOf({}).topics.get("t")!;
  const names = ["__consumer_offsets", "shop__a", "shop__b", "shop__c"];
  const after = { ...EMPTY_SAMPLE, topics: new Map(names.map((name) => [name, topic])) };
  expect(changesBetween(EMPTY_SAMPLE, after)).toMatchObject([
    { description: "Topic shop__a was created (and 3 similar changes)" },
  ]);
});

describe("the monitor", () => {
  function setUp() {
    const clock = new ManualClock();
    const cluster = { readCount: 0, idleCount: 0, isDown: false, state: {} as State };
    const monitor = new Monitor({
      clock,
      read: () => {
        cluster.readCount += 1;
        if (cluster.isDown) return Promise.reject(new ClusterError("CLOSED", "Down."));
        return Promise.resolve(readingOf(cluster.state));
      },
      onIdle: () => (cluster.idleCount += 1),
    });
    return { clock, cluster, monitor };
  }

  test("reads once for all callers, and only while there are any", async () => {
    const { clock, cluster, monitor } = setUp();
    await clock.advance(5000);
    expect(cluster.readCount).toBe(0);
    await Promise.all([monitor.latest(), monitor.latest(), monitor.latest()]);
    await monitor.latest();
    expect(cluster.readCount).toBe(1);

    await clock.advance(2 * IDLE_MS);
    expect([clock.pendingCount, cluster.idleCount]).toEqual([0, 1]);
    cluster.state = { highWatermark: 5 };
    expect((await monitor.latest()).partitions).toMatchObject([{ highWatermark: 5 }]);
    // The records of the idle time are not throughput.
    const { values, timesMs } = monitor.history.throughput;
    expect(values.slice(-2)).toEqual([null, 0]);
    expect([values.length, timesMs.length]).toEqual([MAX_POINTS, MAX_POINTS]);
    monitor.close();
    expect(clock.pendingCount).toBe(0);
  });

  test("keeps the last sample while the cluster is unreachable, and recovers by itself", async () => {
    const { clock, cluster, monitor } = setUp();
    cluster.state = { highWatermark: 4, committedOffset: 1 };
    const sample = await monitor.latest();
    cluster.isDown = true;
    await clock.advance(2500);
    expect(await monitor.latest()).toBe(sample);
    expect(monitor.connection).toEqual({ problem: "Down.", sampledAtMs: sample.timeMs });
    cluster.isDown = false;
    await clock.advance(1000);
    expect(monitor.connection.problem).toBeNull();
    expect(monitor.history.lagOf("g").values).toEqual([3, null, null, 3]);
    expect(monitor.history.events.map(({ severity }) => severity)).toEqual(["warning", "info"]);
  });
});

describe("a broker that does not respond", () => {
  const never = () => new Promise<string>(() => undefined);

  test("delays one refresh, and gets no further request until its response arrives", async () => {
    const clock = new ManualClock();
    const poll = new Poll<string>(clock);
    let respond: (value: string) => void = () => undefined;
    const refreshing = poll.refresh(() => new Promise((resolve) => (respond = resolve)));
    await clock.advance(PATIENCE_MS);
    await refreshing;
    await poll.refresh(never);
    expect(poll.hasFailed).toBe(true);
    respond("late");
    await clock.runUntilIdle();
    expect(poll.value).toBe("late");
  });
});
