import { expect, test, vi } from "vitest";
import { stampBatch } from "../../../../src/protocol/records/batch.ts";
import { FollowerPartition } from "../../../../src/replica/partition/follower-partition.ts";
import { fetchHandler } from "../../../../src/server/api/handlers/01-fetch.ts";
import { UNRESTRICTED } from "../../../../src/server/security/acl/access.ts";
import { fc } from "../../../support/fast-check.ts";
import { settle } from "../../../support/manual-clock.ts";
import { countPromises } from "../../../support/promise-count.ts";
import { volume } from "../../../support/volume.ts";
import { call, FakeContext } from "../../server/api/handlers/support.ts";
import { newFetchSessions } from "../../server/support/fetch-sessions.ts";
import { assignmentOf, batch, Node, stateOf, TOPIC_ID } from "../support.ts";

const BATCH_BYTES = batch().length;
const MAX_WAIT_MS = 500;

/** A broker, and a consumer that reads all its partitions in one fetch session. */
class World {
  readonly node = new Node();
  readonly sessions = newFetchSessions({ clock: this.node.clock });
  leaderEpoch = 3;
  version = 12;
  mayRead = true;
  /** No partition is idle for a consumer that could be redirected to a follower. */
  skipsIdle = true;
  readonly #offsets: number[] = [];
  /** The partitions that the next request lists. */
  readonly #changed = new Set<number>();
  #sessionId = 0;
  #sessionEpoch = 0;

  static async open(partitionCount: number): Promise<World> {
    const world = new World();
    for (let partitionIndex = 0; partitionIndex < partitionCount; partitionIndex += 1) {
      await world.node.lead({ partitionIndex });
      world.node.log("t", partitionIndex).isCached = true;
      world.seek(partitionIndex, 0);
    }
    await world.fetch(0);
    await world.fetch(0);
    return world;
  }

  seek(index: number, offset: number): void {
    this.#offsets[index] = offset;
    this.#changed.add(index);
  }

  replica(index: number) {
    return this.node.replicas.replica(TOPIC_ID, index)!;
  }

  write(index: number): void {
    const replica = this.replica(index);
    const records = batch();
    if (replica instanceof FollowerPartition) {
      const { leaderEpoch, log } = replica;
      stampBatch(records, 0, log.logEndOffset, leaderEpoch);
      const offsets = { highWatermark: log.logEndOffset + 1, logStartOffset: 0 };
      void replica.appendFrame({ slot: 0, session: 1, leaderEpoch, records, ...offsets });
    } else replica.append(records, { requiredAcks: 1, origin: "client" });
    this.node.log("t", index).makeSafe();
  }

  follow(partitionIndex: number, isInSync: boolean): Promise<void> {
    const assignment = assignmentOf({ partitionIndex, leaderEpoch: this.leaderEpoch });
    return this.node.replicas.becomeFollower({ ...assignment, leaderId: 2, isInSync });
  }

  async fetch(minBatches: number, sessionEpoch = this.#sessionEpoch++) {
    const context = new FakeContext(this.version);
    const subject = { principal: "User:a", host: "", isAllowedIfNoAclFound: false };
    context.access = { ...UNRESTRICTED, subject, authorize: () => this.mayRead };
    const followerChoice = () => (this.skipsIdle ? undefined : () => null);
    const { sessions, node } = this;
    const handler = fetchHandler(
      { replicas: node.replicas, sessions, leaderOf: () => null, followerChoice },
      { fetchMaxBytes: 1e6 },
    );
    const partitions = [...this.#changed].map((partition) => ({
      partition,
      fetchOffset: this.#offsets[partition]!,
      currentLeaderEpoch: this.replica(partition).leaderEpoch,
      partitionMaxBytes: 1000,
    }));
    this.#changed.clear();
    const response = await call(handler, context, {
      maxWaitMs: MAX_WAIT_MS,
      minBytes: minBatches * BATCH_BYTES,
      maxBytes: 1e6,
      sessionId: this.#sessionId,
      sessionEpoch,
      topics: [{ topic: "t", topicId: TOPIC_ID, partitions }],
      forgottenTopicsData: [],
    });
    if (typeof response === "symbol") throw new Error("The handler returned no response");
    this.#sessionId = response.sessionId;
    const results = response.responses.flatMap((topic) => topic.partitions);
    for (const { partitionIndex: index, records } of results) {
      this.seek(index, this.#offsets[index]! + records!.length / BATCH_BYTES);
    }
    return results;
  }
}

test("looks up only the 20 of 5,000 partitions that have new records", async () => {
  const world = await World.open(5_000);
  const lookUp = vi.spyOn(world.node.replicas, "findReadable");
  const fetched = world.fetch(1);
  expect(await stateOf(fetched)).toBe("pending");
  const indexes = Array.from({ length: 20 }, (_, index) => index * 100);
  for (const index of indexes.toReversed()) world.write(index);
  expect((await fetched).map(({ partitionIndex }) => partitionIndex)).toEqual(indexes);
  expect(lookUp).toHaveBeenCalledTimes(20);
  await world.fetch(0);
  await world.fetch(0);
  expect(lookUp).toHaveBeenCalledTimes(40);
});

test("creates as many promises for 100 cached partitions as for one", async () => {
  const world = await World.open(100);
  world.write(0);
  const forOne = await countPromises(() => world.fetch(1));
  for (let index = 0; index < 100; index += 1) world.write(index);
  expect(await countPromises(() => world.fetch(1))).toBe(forOne);
});

test("a closed session stops watching its replicas, but still wakes its waiting fetch", async () => {
  const world = await World.open(2);
  const unwatch = vi.spyOn(world.node.replicas.partition("t", 0)!, "unwatch");
  const fetched = world.fetch(1);
  await world.fetch(0, -1);
  expect(unwatch).toHaveBeenCalledOnce();
  expect(await stateOf(fetched)).toBe("pending");
  world.write(1);
  expect(await fetched).toMatchObject([{ partitionIndex: 1, highWatermark: 1 }]);
});

test("wakes the newer of two overlapping requests", async () => {
  const world = await World.open(2);
  const older = world.fetch(1);
  const newer = world.fetch(1);
  expect(await older).toEqual([]);
  world.write(1);
  expect(await newer).toMatchObject([{ partitionIndex: 1, highWatermark: 1 }]);
});

test("an idle follower replica rejects a version without follower fetching", async () => {
  const world = await World.open(1);
  await world.follow(0, true);
  expect(await world.fetch(0)).toEqual([]);
  world.version = 10;
  expect(await world.fetch(0)).toMatchObject([{ errorCode: 6 }]);
});

const EVENTS = {
  write: (world, index) => world.write(index),
  rewind: (world, index) => world.seek(index, world.replica(index).log.logStartOffset),
  elect: (world, partitionIndex) =>
    world.node.lead({ partitionIndex, leaderEpoch: ++world.leaderEpoch }),
  follow: (world, index) => world.follow(index, true),
  leaveIsr: (world, index) => world.follow(index, false),
  deleteRecords: (world, index) =>
    world.replica(index).log.advanceLogStartOffset(world.replica(index).highWatermark),
  changeAcl: (world, index) => (world.mayRead = index > 0),
  timeOut: (world) => world.node.clock.advanceSync(2 * MAX_WAIT_MS),
} satisfies Record<string, (world: World, index: number) => unknown>;

type Step = readonly [event: keyof typeof EVENTS | "fetch", value: number];

/** Returns the steps interleaved with the responses that they caused. */
async function transcriptOf(steps: readonly Step[], skipsIdle: boolean): Promise<unknown[]> {
  const world = await World.open(3);
  world.skipsIdle = skipsIdle;
  const transcript: unknown[] = [];
  let fetched: Promise<unknown> = Promise.resolve();
  for (const [event, value] of steps) {
    if (event !== "fetch") await EVENTS[event](world, value);
    else if ((await stateOf(fetched)) !== "pending") {
      fetched = world.fetch(value).then((results) => transcript.push(results));
    }
    await settle();
    transcript.push(event);
  }
  return transcript;
}

test("skipping idle partitions changes neither the responses nor when they are sent", async () => {
  const event = fc.oneof(fc.constantFrom(...(Object.keys(EVENTS) as Step[0][])), {
    weight: 2,
    arbitrary: fc.constantFrom<Step[0]>("fetch", "fetch", "write"),
  });
  await fc.assert(
    fc.property(fc.array(fc.tuple(event, fc.nat(2)), { minLength: 40 }), async (steps) => {
      expect(await transcriptOf(steps, true)).toEqual(await transcriptOf(steps, false));
    }),
    { numRuns: volume(40) },
  );
});
