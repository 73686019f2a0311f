import { beforeEach, describe, expect, test } from "vitest";
import type { RpcStream } from "../../../../src/base/rpc.ts";
import * as wire from "../../../../src/rpc/hello.generated.ts";
import { encodeHello, type Hello, PEERS_PROTOCOL_VERSION } from "../../../../src/rpc/hello.ts";
import {
  decodeFollowerMessage,
  decodeLeaderMessage,
  encodeFollowerMessage,
  encodeLeaderMessage,
  REPLICATION_SERVICE,
} from "../../../../src/replica/stream/replication-codec.ts";
import {
  CREDIT_BYTES,
  type FollowerMessage,
  type Frame,
  type LeaderMessage,
  type Progress,
  type FetchPosition,
} from "../../../../src/replica/stream/replication-messages.ts";
import { testBatch, TestFollowerLog, TestLeaderPartition, topicOf } from "./support.ts";
import { helloOf, PORT, StreamWorld, type TestFollower, type TestLeader } from "./world.ts";

const NOTHING: FollowerMessage = {
  fullSlots: [],
  droppedSlots: [],
  fetchPositions: [],
  progress: [],
  consumedBytes: 0,
};

function fetchPosition(
  slot: number,
  session: number,
  overrides: Partial<FetchPosition> = {},
): FetchPosition {
  return {
    slot,
    session,
    topicId: topicOf(slot),
    partitionIndex: 0,
    leaderEpoch: 0,
    fetchOffset: 0,
    lastFetchedEpoch: -1,
    logStartOffset: 0,
    directory: 0,
    ...overrides,
  };
}

function progress(
  slot: number,
  session: number,
  receivedOffset: number,
  safeOffset = receivedOffset,
): Progress {
  return { slot, session, receivedOffset, safeOffset };
}

/** Encodes the handshake of a later release. */
function encodeNextVersion(hello: Hello): Buffer {
  const protocolVersion = PEERS_PROTOCOL_VERSION + 1;
  return wire.Hello.encode({ ...wire.Hello.decode(encodeHello(hello)), protocolVersion });
}

/** A scripted follower that sends whatever the test tells it to. */
interface RawFollower {
  readonly stream: RpcStream;
  readonly received: LeaderMessage[];
  readonly ends: string[];
  send(message: Partial<FollowerMessage>): void;
}

describe("a leader with a scripted follower", () => {
  let world: StreamWorld;
  let leader: TestLeader;
  let led: TestLeaderPartition;

  beforeEach(async () => {
    world = new StreamWorld();
    leader = await world.leader(1);
    led = new TestLeaderPartition();
    for (let index = 0; index < 10; index += 1) led.append();
    leader.partitions.byTopic.set(topicOf(0), led);
    leader.partitions.byTopic.set(topicOf(1), new TestLeaderPartition());
  });

  function connect(hello: Partial<Hello> = {}, encode = encodeHello): RawFollower {
    const { rpc } = world.nodes.process("node-2");
    const received: LeaderMessage[] = [];
    const ends: string[] = [];
    const stream = rpc.open(
      { host: "node-1", port: PORT },
      REPLICATION_SERVICE,
      encode({ ...helloOf(2, 7), ...hello }),
      {
        onMessage: (bytes) => void received.push(decodeLeaderMessage(bytes)),
        onEnd: ({ kind, message }) => void ends.push(`${kind}: ${message}`),
      },
    );
    const send = (message: Partial<FollowerMessage>): void =>
      stream.send(encodeFollowerMessage({ ...NOTHING, ...message }));
    return { stream, received, ends, send };
  }

  const VIOLATIONS: readonly [string, ...Partial<FollowerMessage>[]][] = [
    ["reported progress for unknown slot 5", { progress: [progress(5, 1, 0)] }],
    ["reported a full disk for unknown slot 5", { fullSlots: [5] }],
    ["dropped unknown slot 5", { droppedSlots: [5] }],
    ["dropped unknown slot 0", { fetchPositions: [fetchPosition(0, 1)] }, { droppedSlots: [0, 0] }],
    [
      "reported receiving records that were not sent",
      { fetchPositions: [fetchPosition(0, 1)] },
      { progress: [progress(0, 1, 11)] },
    ],
    [
      "reported a safe offset beyond its received offset",
      { fetchPositions: [fetchPosition(0, 1)] },
      { progress: [progress(0, 1, 4, 5)] },
    ],
    [
      "reported lower offsets than earlier in the session",
      { fetchPositions: [fetchPosition(0, 1)] },
      { progress: [progress(0, 1, 5)] },
      { progress: [progress(0, 1, 4)] },
    ],
    [
      "opened session 1 after session 1",
      { fetchPositions: [fetchPosition(0, 1)] },
      { fetchPositions: [fetchPosition(1, 1)] },
    ],
    [
      "reported progress for session 1 of slot 0, whose current session is 2",
      { fetchPositions: [fetchPosition(0, 1)] },
      { fetchPositions: [fetchPosition(0, 2)] },
      { progress: [progress(0, 1, 0)] },
    ],
    ["reported more consumed bytes than were sent", { consumedBytes: 1 }],
    [
      "reported fewer consumed bytes than before",
      { fetchPositions: [fetchPosition(0, 1)] },
      { consumedBytes: 500 },
      { consumedBytes: 499 },
    ],
  ];

  test.each(VIOLATIONS)(
    "closes the stream and ends the sessions of a follower that %s",
    async (problem, ...messages) => {
      const follower = connect();
      for (const message of messages) {
        follower.send(message);
        await world.nodes.runFor(20);
      }
      expect(leader.warnings).toEqual([`Closing the replication stream: broker 2 ${problem}`]);
      expect(follower.ends).toHaveLength(1);
      expect(led.sessions.size).toBe(0);
      const again = connect();
      again.send({ fetchPositions: [fetchPosition(0, 1)] });
      await world.nodes.runFor(20);
      expect(again.received.flatMap(({ frames }) => frames)).toHaveLength(1);
    },
  );

  test("closes the stream on a malformed message", async () => {
    const follower = connect();
    follower.send({ fetchPositions: [fetchPosition(0, 1)] });
    follower.stream.send(Buffer.from("ffffffff", "hex"));
    await world.nodes.runFor(20);
    expect(leader.warnings.join()).toContain("broker 2 sent a malformed message");
    expect([follower.ends.length, led.sessions.size]).toEqual([1, 0]);
  });

  test.each([
    ["Node 2 is not registered as a broker", { brokerEpoch: null }],
    ["another-cluster", { clusterId: "another-cluster" }],
    ["two nodes have node.id=1", { nodeId: 1 }],
  ] as const)("rejects a stream: %s", async (problem, overrides) => {
    const follower = connect(overrides);
    follower.send({ fetchPositions: [fetchPosition(0, 1)] });
    await world.nodes.runFor(20);
    expect(follower.ends.join()).toContain("rejected");
    expect(follower.ends.join()).toContain(problem);
    expect(leader.warnings.join()).toContain(problem);
    expect(led.fetchPositions).toEqual([]);
  });

  test("sends nothing to a follower of another protocol version, and counts none of its progress", async () => {
    const follower = connect({}, encodeNextVersion);
    follower.send({ fetchPositions: [fetchPosition(0, 1)], progress: [progress(0, 1, 0)] });
    await world.nodes.runFor(20);
    const problem = /node 2 uses version 2 of the protocol between nodes.*run the same release/;
    expect(follower.ends.join()).toMatch(problem);
    expect(leader.warnings.join()).toMatch(problem);
    expect([follower.received, led.fetchPositions, led.progress.size]).toEqual([[], [], 0]);
  });

  test("tolerates progress for a session that it has just ended", async () => {
    const follower = connect();
    follower.send({ fetchPositions: [fetchPosition(0, 1)] });
    await world.nodes.runFor(20);
    led.endSessions("NOT_LEADER_OR_FOLLOWER");
    follower.send({ progress: [progress(0, 1, 10)] });
    await world.nodes.runFor(20);
    expect(leader.warnings).toEqual([]);
    expect(follower.received.flatMap(({ sessionEnds }) => sessionEnds)).toEqual([
      { slot: 0, session: 1, kind: "rejected", error: "NOT_LEADER_OR_FOLLOWER" },
    ]);
    follower.send({ droppedSlots: [0] });
    await world.nodes.runFor(20);
    expect(leader.warnings).toEqual([]);
  });

  test.each([
    ["a new topic", 2, 0],
    ["a new leader epoch", 0, 1],
  ])("starts a session as soon as it learns of %s, without a retry", async (_, slot, epoch) => {
    const follower = connect();
    const position = { leaderEpoch: epoch, fetchOffset: 10, lastFetchedEpoch: 0 };
    follower.send({
      fetchPositions: [fetchPosition(slot, 1, position)],
      progress: [progress(slot, 1, 10, 9)],
    });
    await world.nodes.runFor(60_000);
    expect(follower.received).toEqual([]);
    const elected = new TestLeaderPartition(epoch, led.log);
    elected.append();
    leader.partitions.lead(topicOf(slot), elected);
    await world.nodes.runFor(20);
    expect(elected.progress.get(2)).toEqual({ received: 10, safe: 9 });
    expect(leader.wire.recordBytes).toBe(100);
    expect(follower.received.flatMap(({ sessionEnds }) => sessionEnds)).toEqual([]);
  });

  test.each<[string, (follower: RawFollower) => void, number[]]>([
    ["dropped", (follower) => follower.send({ droppedSlots: [2] }), []],
    ["lost with its stream", (follower) => follower.stream.destroy(), []],
    ["replaced", (follower) => follower.send({ fetchPositions: [fetchPosition(2, 2)] }), [0]],
  ])("does not start a waiting session that was %s", async (_, act, fetchOffsets) => {
    const follower = connect();
    follower.send({ fetchPositions: [fetchPosition(2, 1, { fetchOffset: 5 })] });
    await world.nodes.runFor(20);
    act(follower);
    await world.nodes.runFor(20);
    leader.partitions.lead(topicOf(2), led);
    await world.nodes.runFor(20);
    expect(led.fetchPositions.map(({ fetchOffset }) => fetchOffset)).toEqual(fetchOffsets);
  });

  test("counts progress only from a session whose fetch position matches", async () => {
    const follower = connect();
    const past = { fetchOffset: 20, lastFetchedEpoch: 0 };
    follower.send({ fetchPositions: [fetchPosition(0, 1, past)], progress: [progress(0, 1, 20)] });
    await world.nodes.runFor(20);
    expect(led.progress.size).toBe(0);
    const fitting = { fetchOffset: 10, lastFetchedEpoch: 0 };
    follower.send({
      fetchPositions: [fetchPosition(0, 2, fitting)],
      progress: [progress(0, 2, 9, 8)],
    });
    await world.nodes.runFor(20);
    expect(led.progress.get(2)).toEqual({ received: 9, safe: 8 });
  });

  test("sends no more than the credit to a follower that never returns any", async () => {
    const leaderPartitions = [
      led,
      leader.partitions.byTopic.get(topicOf(1)) as TestLeaderPartition,
    ];
    for (const each of leaderPartitions)
      for (let i = 0; i < 100; i += 1) each.append({ sizeBytes: 200_000 });
    const follower = connect();
    follower.send({ fetchPositions: [fetchPosition(0, 1), fetchPosition(1, 2)] });
    await world.nodes.runFor(5_000);
    expect(leader.wire.recordBytes).toBeLessThanOrEqual(CREDIT_BYTES);
    follower.send({ droppedSlots: [0, 1] });
    await world.nodes.runFor(5_000);
    for (const each of leaderPartitions)
      expect([each.sessions.size, each.unreleasedCount]).toEqual([0, 0]);
  });

  test("counts records that are read but not yet sent against the credit", async () => {
    const all = Array.from({ length: 100 }, (_, topic) => {
      const each = new TestLeaderPartition();
      for (let index = 0; index < 4; index += 1) each.append({ sizeBytes: 100_000 });
      leader.partitions.byTopic.set(topicOf(topic), each);
      return each;
    });
    const follower = connect();
    follower.send({ fetchPositions: all.map((_, topic) => fetchPosition(topic, topic + 1)) });
    await world.nodes.runFor(5_000);
    expect(leader.wire.recordBytes).toBeGreaterThan(0.9 * CREDIT_BYTES);
    const bytes = all.reduce((sum, { readBytes }) => sum + readBytes, 0);
    expect(bytes).toBeLessThanOrEqual(CREDIT_BYTES);
  });

  test("replaces a broker's older stream and discards its progress", async () => {
    const older = connect();
    older.send({ fetchPositions: [fetchPosition(0, 1)] });
    await world.nodes.runFor(20);
    expect(led.sessions.size).toBe(1);
    const newer = connect();
    await world.nodes.runFor(20);
    expect([led.sessions.size, led.progress.size]).toEqual([0, 0]);
    newer.send({ fetchPositions: [fetchPosition(0, 1)] });
    await world.nodes.runFor(20);
    expect(older.ends).toHaveLength(1);
    expect(newer.ends).toEqual([]);
    expect(led.sessions.size).toBe(1);
    expect(newer.received.flatMap(({ frames }) => frames)).toHaveLength(1);
  });
});

/** A scripted leader that sends whatever the test tells it to. */
interface RawLeader {
  /** Its response to the handshake. */
  hello: Buffer;
  streams: RpcStream[];
  readonly received: FollowerMessage[];
  send(message: Partial<LeaderMessage>): void;
}

describe("a follower with a scripted leader", () => {
  let world: StreamWorld;
  let follower: TestFollower;
  let leader: RawLeader;

  beforeEach(async () => {
    world = new StreamWorld();
    world.addresses.set(1, { host: "node-1", port: PORT });
    const { rpc } = world.nodes.process("node-1");
    const received: FollowerMessage[] = [];
    leader = {
      hello: encodeHello(helloOf(1, 1)),
      streams: [],
      received,
      send: (message) =>
        leader.streams
          .at(-1)!
          .send(encodeLeaderMessage({ frames: [], sessionEnds: [], ...message })),
    };
    const services = new Map([
      [
        REPLICATION_SERVICE,
        () => ({
          kind: "admitted" as const,
          response: leader.hello,
          onStream: (stream: RpcStream) => {
            leader.streams.push(stream);
            return {
              onMessage: (bytes: Buffer) => void received.push(decodeFollowerMessage(bytes)),
              onEnd: () => undefined,
            };
          },
        }),
      ],
    ]);
    await rpc.listen({ host: "node-1", port: PORT }, services);
    follower = world.follower(2);
  });

  function frame(session: number, offset: number, overrides: Partial<Frame> = {}): Frame {
    return {
      slot: 0,
      session,
      leaderEpoch: 0,
      highWatermark: 0,
      logStartOffset: 0,
      records: testBatch(offset, 0).bytes,
      ...overrides,
    };
  }

  async function followed(): Promise<TestFollowerLog> {
    const log = new TestFollowerLog(follower.clock, topicOf(0));
    follower.receivers.follow(1, log);
    await world.nodes.runFor(20);
    return log;
  }

  function lastFetchPosition(): FetchPosition {
    return leader.received.flatMap(({ fetchPositions }) => fetchPositions).at(-1)!;
  }

  test("sends its fetch position and initial progress in its first message", async () => {
    const log = await followed();
    const fetchPositions = [fetchPosition(0, 1)];
    const reports = [progress(0, 1, 0)];
    expect(leader.received).toEqual([{ ...NOTHING, fetchPositions, progress: reports }]);
    expect(log.problems).toEqual([]);
  });

  test("appends nothing from a leader of another protocol version", async () => {
    leader.hello = encodeNextVersion(helloOf(1, 1));
    const log = await followed();
    leader.send({ frames: [frame(1, 0)] });
    await world.nodes.runFor(20);
    expect(follower.warnings.join()).toContain(
      "node 1 uses version 2 of the protocol between nodes",
    );
    expect([leader.received, log.log.logEndOffset]).toEqual([[], 0]);
  });

  test("reports written and safe offsets, and returns the credit", async () => {
    const log = await followed();
    leader.received.length = 0;
    leader.send({ frames: [frame(1, 0), frame(1, 1)] });
    await world.nodes.runFor(20);
    expect(leader.received).toEqual([
      { ...NOTHING, progress: [progress(0, 1, 2)], consumedBytes: 200 },
    ]);
    expect(log.log.logEndOffset).toBe(2);
  });

  /**
   * Sends the frames, sets the log's offsets, and returns the messages that the follower sends as a
   * result.
   */
  async function messagesAfter(
    log: TestFollowerLog,
    frames: Frame[],
    offsets: { readonly receivedOffset: number; readonly safeOffset: number },
  ): Promise<FollowerMessage[]> {
    leader.received.length = 0;
    log.options.writeMs = Infinity;
    leader.send({ frames });
    await world.nodes.runFor(20);
    Object.assign(log, offsets);
    log.notify();
    await world.nodes.runFor(20);
    return leader.received;
  }

  test("reports a small write together with its fsync", async () => {
    const log = await followed();
    expect(await messagesAfter(log, [frame(1, 0)], { receivedOffset: 1, safeOffset: 0 })).toEqual(
      [],
    );
    expect(await messagesAfter(log, [frame(1, 1)], { receivedOffset: 2, safeOffset: 1 })).toEqual([
      { ...NOTHING, progress: [progress(0, 1, 2, 1)], consumedBytes: 200 },
    ]);
  });

  test("reports a small write at once if no fsync will advance the safe offset", async () => {
    const log = await followed();
    log.isSafeOffsetHeldBack = true;
    expect(await messagesAfter(log, [frame(1, 0)], { receivedOffset: 1, safeOffset: 0 })).toEqual([
      { ...NOTHING, progress: [progress(0, 1, 1, 0)], consumedBytes: 100 },
    ]);
  });

  test("returns credit for a large write before its fsync, and never reports a lower safe offset", async () => {
    const log = await followed();
    await messagesAfter(log, [frame(1, 0)], { receivedOffset: 1, safeOffset: 1 });
    const records = testBatch(1, 0, { sizeBytes: CREDIT_BYTES / 4 }).bytes;
    const offsets = { receivedOffset: 2, safeOffset: 0 };
    expect(await messagesAfter(log, [frame(1, 1, { records })], offsets)).toEqual([
      { ...NOTHING, progress: [progress(0, 1, 2, 1)], consumedBytes: 100 + records.length },
    ]);
  });

  test("drops frames of an older session and returns their credit", async () => {
    const log = await followed();
    leader.send({ frames: [frame(1, 0)] });
    await world.nodes.runFor(20);
    follower.receivers.follow(1, log);
    // Two frames are in flight as the session restarts: one matches the log and one does not.
    leader.send({ frames: [frame(1, 1), frame(1, 0)] });
    await world.nodes.runFor(20);
    expect(lastFetchPosition()).toMatchObject({ slot: 0, session: 2, fetchOffset: 1 });
    expect([log.log.logEndOffset, log.mismatchCount]).toEqual([1, 0]);
    leader.send({ frames: [frame(1, 1)] });
    await world.nodes.runFor(20);
    expect(log.log.logEndOffset).toBe(1);
    leader.send({ frames: [frame(2, 1)] });
    await world.nodes.runFor(20);
    expect(log.log.logEndOffset).toBe(2);
    expect(leader.received.at(-1)!.consumedBytes).toBe(500);
  });

  test("joins partial frames around a watermark update, and discards those of an older session", async () => {
    const log = await followed();
    const { bytes } = testBatch(0, 0);
    const part = (session: number): Frame =>
      frame(session, 0, { records: bytes.subarray(0, 40), isPartial: true });
    leader.send({ frames: [part(1)] });
    await world.nodes.runFor(20);
    follower.receivers.follow(1, log);
    await world.nodes.runFor(20);
    leader.send({ frames: [part(2), frame(2, 0, { records: Buffer.alloc(0) })] });
    await world.nodes.runFor(20);
    expect(log.log.batches).toEqual([]);
    leader.send({ frames: [frame(2, 0, { records: bytes.subarray(40) })] });
    await world.nodes.runFor(20);
    expect(log.log.batches.map((batch) => batch.bytes)).toEqual([bytes]);
  });

  test("ignores a session end for an older session or an unknown slot", async () => {
    const log = await followed();
    follower.receivers.follow(1, log);
    await world.nodes.runFor(20);
    const rejected = { kind: "rejected", error: "UNKNOWN_TOPIC_ID" } as const;
    leader.send({
      sessionEnds: [
        { slot: 0, session: 1, ...rejected },
        { slot: 9, session: 2, ...rejected },
      ],
      frames: [frame(2, 0, { slot: 9 })],
    });
    await world.nodes.runFor(20);
    expect(log.sessionEnds).toEqual([]);
    expect(leader.received.at(-1)!.consumedBytes).toBe(100);
    leader.send({ sessionEnds: [{ slot: 0, session: 2, ...rejected }] });
    await world.nodes.runFor(20);
    expect(log.sessionEnds).toHaveLength(1);
  });

  test("appends nothing during a truncation, and sends its fetch position afterwards", async () => {
    const log = await followed();
    log.options.reconcileMs = 500;
    leader.send({ frames: [frame(1, 0)] });
    leader.send({
      sessionEnds: [{ slot: 0, session: 1, kind: "diverging", epoch: -1, endOffset: -1 }],
    });
    leader.send({ frames: [frame(1, 1)] });
    await world.nodes.runFor(100);
    // Neither a new stream nor a call to `follow` sends the position early.
    leader.streams[0]!.destroy();
    follower.receivers.follow(1, log);
    await world.nodes.runFor(300);
    expect(leader.received.flatMap(({ fetchPositions }) => fetchPositions)).toHaveLength(1);
    await world.nodes.runFor(300);
    expect(lastFetchPosition()).toMatchObject({ session: 2, fetchOffset: 0 });
    expect([leader.streams.length, log.problems]).toEqual([2, []]);
  });

  test("drops the slot of an unfollowed partition and discards its frames", async () => {
    const log = await followed();
    follower.receivers.unfollow(log);
    follower.receivers.unfollow(log);
    leader.send({ frames: [frame(1, 0)] });
    await world.nodes.runFor(20);
    expect(leader.received.slice(1)).toEqual([
      { ...NOTHING, droppedSlots: [0] },
      { ...NOTHING, consumedBytes: 100 },
    ]);
    const again = await followed();
    const { slot, session } = lastFetchPosition();
    expect(session).toBe(2);
    leader.send({ frames: [frame(session, 0, { slot })] });
    await world.nodes.runFor(20);
    expect([log.log.logEndOffset, again.log.logEndOffset]).toEqual([0, 1]);
  });

  test("returns the credit for unwritten frames when a session ends", async () => {
    const log = await followed();
    log.options.writeMs = Infinity;
    leader.send({ frames: [frame(1, 0), frame(1, 1)] });
    await world.nodes.runFor(20);
    expect(leader.received.at(-1)!.consumedBytes).toBe(0);
    follower.receivers.unfollow(log);
    await world.nodes.runFor(20);
    expect(leader.received.at(-1)).toEqual({ ...NOTHING, droppedSlots: [0], consumedBytes: 200 });
  });

  test("resets the credit on a new stream", async () => {
    const log = await followed();
    log.options.writeMs = 50;
    leader.send({ frames: [frame(1, 0)] });
    await world.nodes.runFor(20);
    leader.streams[0]!.destroy();
    leader.received.length = 0;
    await world.nodes.runFor(500);
    expect(
      leader.received.map(({ consumedBytes }) => consumedBytes).every((bytes) => bytes === 0),
    ).toBe(true);
    expect(lastFetchPosition()).toMatchObject({ session: 2, fetchOffset: 1 });
    leader.send({ frames: [frame(2, 1)] });
    await world.nodes.runFor(100);
    expect(leader.received.at(-1)).toMatchObject({
      consumedBytes: 100,
      progress: [progress(0, 2, 2)],
    });
  });

  test("reconnects after a malformed message", async () => {
    const log = await followed();
    leader.streams[0]!.send(Buffer.from("ffffffff", "hex"));
    await world.nodes.runFor(3_000);
    expect(follower.warnings.join()).toContain("The leader sent a malformed message");
    expect(leader.streams).toHaveLength(2);
    leader.send({ frames: [frame(lastFetchPosition().session, 0)] });
    await world.nodes.runFor(20);
    expect(log.log.logEndOffset).toBe(1);
  });

  test("sends at most a thousand fetch positions per message", async () => {
    for (let topic = 0; topic < 200; topic += 1) {
      for (let index = 0; index < 15; index += 1) {
        const log = new TestFollowerLog(follower.clock, topicOf(topic));
        follower.receivers.follow(1, Object.assign(log, { partitionIndex: index }));
      }
    }
    await world.nodes.runFor(100);
    const counts = leader.received.map(({ fetchPositions }) => fetchPositions.length);
    expect(counts.reduce((sum, count) => sum + count, 0)).toBe(3_000);
    expect(Math.max(...counts)).toBeLessThanOrEqual(1_000);
    const reports = leader.received.flatMap((message) => message.progress);
    expect(new Set(reports.map(({ slot }) => slot)).size).toBe(3_000);
  });

  test("reports a partition's progress behind a thousand unchanged ones", async () => {
    const logs = Array.from({ length: 150 }, (_, topic) =>
      Array.from({ length: 10 }, (__, partitionIndex) => {
        const log = new TestFollowerLog(follower.clock, topicOf(topic));
        return Object.assign(log, { partitionIndex });
      }),
    ).flat();
    for (const log of logs) follower.receivers.follow(1, log);
    await world.nodes.runFor(100);
    leader.received.length = 0;
    for (const log of logs) log.writeAll();
    const last = logs.at(-1)!;
    last.log.batches = [testBatch(0, 0)];
    last.writeAll();
    // Each message takes its own event loop tick.
    for (let tick = 0; tick < 3; tick += 1) await world.nodes.runFor(10);
    expect(leader.received.flatMap((message) => message.progress)).toMatchObject([
      { receivedOffset: 1, safeOffset: 1 },
    ]);
  });

  test("disconnects from a leader that exceeds its credit", async () => {
    const log = await followed();
    log.options.writeMs = Infinity;
    const records = (offset: number) => testBatch(offset, 0, { sizeBytes: CREDIT_BYTES / 4 }).bytes;
    for (let offset = 0; offset < 4; offset += 1) {
      leader.send({ frames: [frame(1, offset, { records: records(offset) })] });
    }
    await world.nodes.runFor(50);
    expect([log.log.logEndOffset, follower.warnings]).toEqual([4, []]);
    leader.send({ frames: [frame(1, 4)] });
    await world.nodes.runFor(50);
    expect(log.log.logEndOffset).toBe(4);
    expect(follower.warnings.join()).toContain("exceeded its flow control credit");
    await world.nodes.runFor(2_000);
    // The next stream starts with full credit, and a single batch may exceed it.
    const { session } = lastFetchPosition();
    const large = testBatch(4, 0, { sizeBytes: 2 * CREDIT_BYTES }).bytes;
    leader.send({ frames: [frame(session, 4, { records: large })] });
    await world.nodes.runFor(50);
    expect([log.log.logEndOffset, leader.streams.length]).toEqual([5, 2]);
  });
});
