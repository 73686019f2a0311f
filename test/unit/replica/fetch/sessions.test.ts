import { describe, expect, test } from "vitest";
import { type Uuid, ZERO_UUID } from "../../../../src/base/ids.ts";
import { errorName } from "../../../../src/protocol/errors/kafka-error.ts";
import type { FetchResponse } from "../../../../src/protocol/messages/01-fetch.ts";
import type { FetchSessions } from "../../../../src/replica/fetch/sessions.ts";
import { fetchHandler } from "../../../../src/server/api/handlers/01-fetch.ts";
import { settle } from "../../../support/manual-clock.ts";
import { batch, Node, OTHER_TOPIC_ID, TOPIC_ID } from "../support.ts";
import { call, FakeContext } from "../../server/api/handlers/support.ts";
import { newFetchSessions } from "../../server/support/fetch-sessions.ts";

// Fetch sessions (KIP-227). Apache Kafka gives the same responses to these requests.

interface Wanted {
  readonly index: number;
  readonly offset?: number;
  readonly topic?: string;
}

interface Options {
  readonly version?: number;
  readonly id?: number;
  readonly epoch?: number;
  readonly wanted?: readonly Wanted[];
  readonly forgotten?: readonly number[];
  readonly topicId?: Uuid;
  readonly maxWaitMs?: number;
  readonly maxBytes?: number;
}

interface Limits {
  readonly maxSessions?: number;
  readonly maxPartitions?: number;
}

/** A broker that leads some partitions of topic `t`, with a client that fetches from it. */
class World {
  readonly node = new Node();
  readonly sessions: FetchSessions;

  constructor(options: Limits = {}) {
    this.sessions = newFetchSessions({ clock: this.node.clock, ...options });
  }

  static async leading(partitionCount: number, options: Limits = {}): Promise<World> {
    const world = new World(options);
    for (let index = 0; index < partitionCount; index += 1) {
      await world.node.lead({ partitionIndex: index });
    }
    return world;
  }

  write(index: number): void {
    const partition = this.node.replicas.partition("t", index)!;
    partition.append(batch(), { requiredAcks: 1, origin: "client" });
    this.node.log("t", index).makeSafe();
  }

  async fetch(options: Options, context?: FakeContext): Promise<FetchResponse> {
    const { version = 12 } = options;
    const isById = version >= 13;
    const response = await call(
      fetchHandler(
        {
          replicas: this.node.replicas,
          sessions: this.sessions,
          leaderOf: () => null,
          followerChoice: () => undefined,
        },
        { fetchMaxBytes: 57_671_680 },
      ),
      context ?? new FakeContext(version),
      {
        maxWaitMs: options.maxWaitMs ?? 0,
        minBytes: 1,
        maxBytes: options.maxBytes ?? 1_000_000,
        sessionId: options.id ?? 0,
        sessionEpoch: options.epoch ?? 0,
        topics: (options.wanted ?? []).map(({ index, offset, topic }) => ({
          topic: isById ? "" : (topic ?? "t"),
          topicId: isById ? (options.topicId ?? TOPIC_ID) : ZERO_UUID,
          partitions: [{ partition: index, fetchOffset: offset ?? 0, partitionMaxBytes: 1000 }],
        })),
        forgottenTopicsData:
          options.forgotten === undefined
            ? []
            : [
                {
                  topic: isById ? "" : "t",
                  topicId: isById ? TOPIC_ID : ZERO_UUID,
                  partitions: [...options.forgotten],
                },
              ],
      },
    );
    if (typeof response === "symbol") throw new Error("The handler returned no response");
    return response;
  }

  /** Opens a session for partitions 0 to `count` − 1, at offset 0. */
  async open(count: number, version = 12): Promise<number> {
    const wanted = Array.from({ length: count }, (_, index) => ({ index }));
    return (await this.fetch({ wanted, version })).sessionId;
  }
}

function indexesOf({ responses }: FetchResponse): number[] {
  return responses.flatMap(({ partitions }) =>
    partitions.map(({ partitionIndex }) => partitionIndex),
  );
}

function errorOf({ errorCode }: FetchResponse): string {
  return errorName(errorCode);
}

describe("a fetch session", () => {
  test.each([7, 12, 13, 18])(
    "version %i: requests and responses list only what changed",
    async (version) => {
      const world = await World.leading(3);
      world.write(0);
      const opened = await world.fetch({
        version,
        wanted: [{ index: 0 }, { index: 1 }, { index: 2 }],
      });
      expect(opened.sessionId).toBeGreaterThan(0);
      expect(indexesOf(opened)).toEqual([0, 1, 2]);
      const { sessionId: id } = opened;
      const moved = [{ index: 0, offset: 1 }];
      const quiet = await world.fetch({ version, id, epoch: 1, wanted: moved });
      expect(quiet).toMatchObject({ errorCode: 0, sessionId: id, responses: [] });
      world.write(2);
      const changed = await world.fetch({ version, id, epoch: 2 });
      expect(indexesOf(changed)).toEqual([2]);
      expect(changed.responses[0]!.partitions[0]!.records!.length).toBe(batch().length);
    },
  );

  test("is opened only by epoch 0, not by epoch -1 or versions below 7", async () => {
    const world = await World.leading(1);
    const wanted = [{ index: 0 }];
    expect((await world.fetch({ wanted, epoch: -1 })).sessionId).toBe(0);
    expect((await world.fetch({ wanted, version: 6, epoch: -1 })).sessionId).toBe(0);
    expect(world.sessions.sessionCount).toBe(0);
    expect((await world.fetch({ wanted })).sessionId).toBeGreaterThan(0);
    expect(world.sessions).toMatchObject({ sessionCount: 1, partitionCount: 1 });
  });

  test("rejects an unexpected epoch and stays usable", async () => {
    const world = await World.leading(1);
    const id = await world.open(1);
    for (const epoch of [2, 5, 2 ** 31 - 1]) {
      const rejected = await world.fetch({ id, epoch });
      expect(errorOf(rejected)).toBe("INVALID_FETCH_SESSION_EPOCH");
      expect(rejected).toMatchObject({ sessionId: 0, responses: [] });
    }
    expect(errorOf(await world.fetch({ id, epoch: 1 }))).toBe("NONE");
    expect(errorOf(await world.fetch({ id, epoch: 1 }))).toBe("INVALID_FETCH_SESSION_EPOCH");
  });

  test.each([
    [77, 1],
    [0, 1],
    [77, -2],
  ])("reports session %i with epoch %i as not found", async (id, epoch) => {
    const world = await World.leading(1);
    const rejected = await world.fetch({ id, epoch, wanted: [{ index: 0 }] });
    expect(errorOf(rejected)).toBe("FETCH_SESSION_ID_NOT_FOUND");
    expect(rejected).toMatchObject({ sessionId: 0, responses: [] });
  });

  test("is closed by a full fetch request that names it", async () => {
    const world = await World.leading(1);
    const id = await world.open(1);
    expect((await world.fetch({ id, epoch: -1, wanted: [{ index: 0 }] })).sessionId).toBe(0);
    expect(errorOf(await world.fetch({ id, epoch: 1 }))).toBe("FETCH_SESSION_ID_NOT_FOUND");
    const other = await world.open(1);
    const next = (await world.fetch({ id: other, epoch: 0, wanted: [{ index: 0 }] })).sessionId;
    expect(next).not.toBe(other);
    expect(world.sessions.sessionCount).toBe(1);
  });

  test("adds and forgets partitions, and closes when none are left", async () => {
    const world = await World.leading(3);
    const id = await world.open(1);
    const more = await world.fetch({ id, epoch: 1, wanted: [{ index: 1 }, { index: 2 }] });
    expect(indexesOf(more)).toEqual([1, 2]);
    for (const index of [0, 1, 2]) world.write(index);
    expect(indexesOf(await world.fetch({ id, epoch: 2, forgotten: [0, 2] }))).toEqual([1]);
    expect(world.sessions.partitionCount).toBe(1);
    const last = await world.fetch({ id, epoch: 3, forgotten: [1] });
    expect(last).toMatchObject({ errorCode: 0, sessionId: 0, responses: [] });
    expect(world.sessions).toMatchObject({ sessionCount: 0, partitionCount: 0 });
  });

  test("rejects switching between topic ids and names", async () => {
    const world = await World.leading(1);
    const byName = await world.open(1, 12);
    const byId = await world.open(1, 13);
    const rejected = await world.fetch({ id: byName, epoch: 1, version: 13 });
    expect(errorOf(rejected)).toBe("FETCH_SESSION_TOPIC_ID_ERROR");
    expect(errorOf(await world.fetch({ id: byId, epoch: 1, version: 12 }))).toBe(
      "FETCH_SESSION_TOPIC_ID_ERROR",
    );
    expect(errorOf(await world.fetch({ id: byName, epoch: 1, version: 12 }))).toBe("NONE");
  });

  test("repeats a partition error, and reports the partition again once it clears", async () => {
    const world = await World.leading(1);
    const { sessionId: id } = await world.fetch({
      version: 13,
      wanted: [{ index: 0 }, { index: 5 }],
    });
    for (const epoch of [1, 2]) {
      const response = await world.fetch({ version: 13, id, epoch });
      expect(indexesOf(response)).toEqual([5]);
      expect(errorName(response.responses[0]!.partitions[0]!.errorCode)).toBe(
        "UNKNOWN_TOPIC_OR_PARTITION",
      );
    }
    await world.node.lead({ partitionIndex: 5 });
    const recovered = await world.fetch({ version: 13, id, epoch: 3 });
    expect(recovered.responses[0]!.partitions).toMatchObject([{ partitionIndex: 5, errorCode: 0 }]);
    expect(indexesOf(await world.fetch({ version: 13, id, epoch: 4 }))).toEqual([]);
  });

  test("reports an unknown topic id", async () => {
    const world = await World.leading(1);
    const opened = await world.fetch({
      version: 13,
      topicId: OTHER_TOPIC_ID,
      wanted: [{ index: 0 }],
    });
    const { sessionId: id } = opened;
    expect(id).toBeGreaterThan(0);
    const response = await world.fetch({ version: 13, id, epoch: 1 });
    expect(errorName(response.responses[0]!.partitions[0]!.errorCode)).toBe("UNKNOWN_TOPIC_ID");
  });

  test("reports a changed log start offset", async () => {
    const world = await World.leading(1);
    world.write(0);
    world.write(0);
    const { sessionId: id } = await world.fetch({ wanted: [{ index: 0, offset: 2 }] });
    expect(indexesOf(await world.fetch({ id, epoch: 1 }))).toEqual([]);
    await world.node.log("t", 0).advanceLogStartOffset(1);
    expect(indexesOf(await world.fetch({ id, epoch: 2 }))).toEqual([0]);
  });

  test("serves partitions round robin when responses are small", async () => {
    const world = await World.leading(3);
    for (const index of [0, 1, 2]) world.write(index);
    const first = await world.fetch({ wanted: [{ index: 0 }, { index: 1 }, { index: 2 }] });
    const { sessionId: id } = first;
    const served: number[] = [];
    for (let epoch = 1; epoch <= 4; epoch += 1) {
      const { responses } = await world.fetch({ id, epoch, maxBytes: 1 });
      const withRecords = responses
        .flatMap(({ partitions }) => partitions)
        .filter(({ records }) => records!.length > 0);
      served.push(...withRecords.map(({ partitionIndex }) => partitionIndex));
    }
    expect(served).toEqual([0, 1, 2, 0]);
  });

  test("fails a waiting request with an epoch error when the next one overtakes it", async () => {
    const world = await World.leading(1);
    const id = await world.open(1);
    const parked = world.fetch({ id, epoch: 1, maxWaitMs: 500 });
    await settle();
    expect(errorOf(await world.fetch({ id, epoch: 2 }))).toBe("NONE");
    world.node.clock.advanceSync(1_000);
    const late = await parked;
    expect(errorOf(late)).toBe("INVALID_FETCH_SESSION_EPOCH");
    expect(late).toMatchObject({ sessionId: id, responses: [] });
  });

  test("is not created if the client disconnects first", async () => {
    const world = await World.leading(1);
    const context = new FakeContext(12);
    const parked = world.fetch({ wanted: [{ index: 0 }], maxWaitMs: 500 }, context);
    await settle();
    context.close();
    await expect(parked).rejects.toThrow("The handler returned no response");
    expect(world.sessions.sessionCount).toBe(0);
  });

  test("uses the last entry for a partition that is listed twice", async () => {
    const world = await World.leading(1);
    world.write(0);
    const opened = await world.fetch({ wanted: [{ index: 0 }, { index: 0, offset: 1 }] });
    expect(indexesOf(opened)).toEqual([0]);
    expect(opened.responses[0]!.partitions[0]!.records!.length).toBe(0);
  });
});

describe("a full fetch session cache", () => {
  const EVICTION_MS = 120_000;

  test("creates no sessions when it has zero slots", async () => {
    const world = await World.leading(1, { maxSessions: 0 });
    expect(await world.open(1)).toBe(0);
  });

  test("evicts no recent session, whatever the size of the new one", async () => {
    const world = await World.leading(3, { maxSessions: 2 });
    await world.open(1);
    await world.open(1);
    world.node.clock.advanceSync(EVICTION_MS);
    expect(await world.open(3)).toBe(0);
    expect(world.sessions).toMatchObject({ sessionCount: 2, evictionCount: 0 });
  });

  test("evicts the least recently used session once it has been idle for two minutes", async () => {
    const world = await World.leading(2, { maxSessions: 2 });
    const first = await world.open(2);
    const second = await world.open(2);
    world.node.clock.advanceSync(1_000);
    await world.fetch({ id: first, epoch: 1 });
    world.node.clock.advanceSync(EVICTION_MS - 500);
    expect(await world.open(1)).toBeGreaterThan(0);
    expect(errorOf(await world.fetch({ id: second, epoch: 1 }))).toBe("FETCH_SESSION_ID_NOT_FOUND");
    expect(errorOf(await world.fetch({ id: first, epoch: 2 }))).toBe("NONE");
    expect(world.sessions).toMatchObject({ sessionCount: 2, evictionCount: 1, partitionCount: 3 });
  });

  test("evicts the smallest established session only for a larger one", async () => {
    const world = await World.leading(3, { maxSessions: 2 });
    const small = await world.open(1);
    const large = await world.open(2);
    for (let epoch = 1; epoch <= 3; epoch += 1) {
      world.node.clock.advanceSync(EVICTION_MS / 2);
      await world.fetch({ id: small, epoch });
      await world.fetch({ id: large, epoch });
    }
    expect(await world.open(1)).toBe(0);
    expect(await world.open(2)).toBeGreaterThan(0);
    expect(errorOf(await world.fetch({ id: small, epoch: 4 }))).toBe("FETCH_SESSION_ID_NOT_FOUND");
    expect(errorOf(await world.fetch({ id: large, epoch: 4 }))).toBe("NONE");
  });

  test("serves requests without a session beyond the partition limit", async () => {
    const world = await World.leading(1, { maxPartitions: 200 });
    const many = (count: number, from = 0) =>
      Array.from({ length: count }, (_, at) => ({ index: from + at }));
    const { sessionId: id } = await world.fetch({ wanted: many(150) });
    expect(id).toBeGreaterThan(0);
    expect((await world.fetch({ wanted: many(60) })).sessionId).toBe(0);
    const grown = await world.fetch({ id, epoch: 1, wanted: many(60, 150) });
    expect(errorOf(grown)).toBe("FETCH_SESSION_ID_NOT_FOUND");
    expect(world.sessions).toMatchObject({ sessionCount: 0, partitionCount: 0 });
  });

  test("keeps no name that is too long for a topic", async () => {
    const world = await World.leading(1);
    const named = (length: number) => ({
      version: 12,
      wanted: [{ index: 0, topic: "x".repeat(length) }],
    });
    expect((await world.fetch(named(250))).sessionId).toBe(0);
    const { sessionId: id } = await world.fetch(named(249));
    expect(id).toBeGreaterThan(0);
    const grown = await world.fetch({ id, epoch: 1, ...named(250) });
    expect(errorOf(grown)).toBe("FETCH_SESSION_ID_NOT_FOUND");
    expect(world.sessions).toMatchObject({ sessionCount: 0, partitionCount: 0 });
  });

  test("evicts as many idle sessions as the new partitions require", async () => {
    const world = await World.leading(4, { maxPartitions: 6 });
    for (let count = 0; count < 3; count += 1) await world.open(2);
    expect(await world.open(1)).toBe(0);
    world.node.clock.advanceSync(EVICTION_MS + 1);
    const id = await world.open(3);
    expect(id).toBeGreaterThan(0);
    expect(world.sessions).toMatchObject({ sessionCount: 2, partitionCount: 5, evictionCount: 2 });
    // A growing session evicts others too, even if it was idle itself.
    await world.open(1);
    world.node.clock.advanceSync(EVICTION_MS + 1);
    const grown = await world.fetch({ id, epoch: 1, wanted: [{ index: 3 }] });
    expect(errorOf(grown)).toBe("NONE");
    expect(world.sessions).toMatchObject({ sessionCount: 2, partitionCount: 5, evictionCount: 3 });
  });
});
