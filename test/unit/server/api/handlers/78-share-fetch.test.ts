import { describe, expect, test } from "vitest";
import { MemoryBudget } from "../../../../../src/base/memory-budget.ts";
import { TimerQueue } from "../../../../../src/base/timer-queue.ts";
import { errorName, KafkaError } from "../../../../../src/protocol/errors/kafka-error.ts";
import { shareFetchHandler } from "../../../../../src/server/api/handlers/78-share-fetch.ts";
import { shareAcknowledgeHandler } from "../../../../../src/server/api/handlers/79-share-acknowledge.ts";
import { resolveConfigWithoutFile } from "../../../../../src/server/config/config.ts";
import { SharePartitionManager } from "../../../../../src/server/share/delivery/manager.ts";
import type { ShareFetchResponse } from "../../../../../src/protocol/messages/78-share-fetch.ts";
import type { DeadLetters, ShareState } from "../../../../../src/server/share/contract.ts";
import { settle } from "../../../../support/manual-clock.ts";
import { batch, Node, OTHER_TOPIC_ID, stateOf, TOPIC_ID } from "../../../replica/support.ts";
import { call, FakeContext, NO_OFFLOAD } from "./support.ts";

const [GAP, ACCEPT, RELEASE, REJECT, RENEW] = [0, 1, 2, 3, 4];
const LOCK_MS = 30_000;

/** A batch's first offset, its last offset, and its types. */
type Batch = [number | bigint, number | bigint, ...number[]];
type Fields = { acknowledgements?: Batch[]; topicId?: string } & Record<string, unknown>;
type Handlers = Record<"fetch" | "acknowledge", ReturnType<typeof shareFetchHandler>>;

/** A leader of one partition, with a share coordinator that records what it is asked to store. */
async function start({ broker = {}, group = { "share.auto.offset.reset": "earliest" } } = {}) {
  const node = new Node();
  const replica = await node.lead();
  const { clock, replicas, logger } = node;
  const stored = { stateEpoch: 0, leaderEpoch: 0, startOffset: -1, batches: [] as unknown[] };
  const coordinator = {
    writes: [] as ShareState[],
    letters: [] as DeadLetters[],
    respond: () => Promise.resolve(),
    respondToLetters: () => Promise.resolve(),
  };
  const image = {
    features: new Map([["share.version", 2]]),
    topicsById: new Map([[TOPIC_ID, { name: "t", partitions: [{}] }]]),
    configs: new Map([["32:g", new Map(Object.entries(group))]]),
  };
  const settings = Object.entries(broker).map(([key, value]) => ({ key, value, where: "test" }));
  const memory = new MemoryBudget(0);
  const shares = new SharePartitionManager(
    {
      clock,
      replicas,
      logger,
      memory,
      timers: new TimerQueue(clock),
      offload: NO_OFFLOAD,
      image: () => image,
      persister: {
        read(_key, leaderEpoch) {
          if (leaderEpoch < stored.leaderEpoch) {
            return Promise.reject(new KafkaError("FENCED_LEADER_EPOCH"));
          }
          stored.leaderEpoch = leaderEpoch;
          return Promise.resolve(structuredClone(stored));
        },
        async write(_key, change) {
          coordinator.writes.push(change);
          await coordinator.respond();
          stored.startOffset = change.startOffset;
          stored.batches.push(...change.batches);
        },
      },
      writeDeadLetters(_key, letters) {
        coordinator.letters.push(letters);
        return coordinator.respondToLetters();
      },
    },
    resolveConfigWithoutFile(settings).config,
  );
  const parts = { shares, clock, image: () => image, leaderOf: () => null, nodeId: 1 };
  const handlers = {
    fetch: shareFetchHandler({ ...parts, fetchMaxBytes: 1_000_000 }),
    acknowledge: shareAcknowledgeHandler(parts),
  };
  const produce = (...batches: Buffer[]) => {
    for (const each of batches) replica.append(each, { requiredAcks: 1, origin: "client" });
    node.log().makeSafe();
  };
  const member = (memberId: string) => new Member(handlers, memberId);
  return { node, replica, clock, shares, memory, coordinator, stored, produce, member };
}

class Member {
  context = new FakeContext(2);
  epoch = 0;
  handlers: Handlers;
  memberId: string;

  constructor(handlers: Handlers, memberId: string) {
    this.handlers = handlers;
    this.memberId = memberId;
    this.context.connectionId = memberId;
  }

  request(api: keyof Handlers, { acknowledgements = [], topicId = TOPIC_ID, ...fields }: Fields) {
    const acknowledgementBatches = acknowledgements.map(
      ([firstOffset, lastOffset, ...acknowledgeTypes]) => ({
        firstOffset,
        lastOffset,
        acknowledgeTypes,
      }),
    );
    return call(this.handlers[api], this.context, {
      groupId: "g",
      memberId: this.memberId,
      shareSessionEpoch: this.epoch++,
      topics: [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }],
      ...fields,
    }) as Promise<ShareFetchResponse>;
  }

  fetch(fields: Fields = {}) {
    const limits = { maxWaitMs: 500, minBytes: 1, maxRecords: 500, batchSize: 500 };
    return this.request("fetch", { ...limits, forgottenTopicsData: [], ...fields }).then(summaryOf);
  }

  acknowledge(acknowledgements: Batch[], fields: Fields = {}) {
    return this.request("acknowledge", { acknowledgements, ...fields }).then(summaryOf);
  }
}

/** Returns the errors of a response, and its acquired ranges as "first-last#deliveryCount". */
function summaryOf({ errorCode, responses }: ShareFetchResponse) {
  const partition = responses.at(0)?.partitions.at(0);
  const errors = [errorCode, partition?.errorCode ?? 0, partition?.acknowledgeErrorCode ?? 0];
  const ranges = (partition?.acquiredRecords ?? []).map(
    (each) => `${each.firstOffset}-${each.lastOffset}#${each.deliveryCount}`,
  );
  return [...errors.filter(Boolean).map((code) => errorName(code)), ...ranges].join(" ");
}

describe("a fetch", () => {
  test("returns only the batches that it has acquired, and gives their memory back", async () => {
    const { produce, member, memory } = await start();
    produce(batch(2), batch(2), batch(2));
    const limits = { maxWaitMs: 500, minBytes: 1, maxRecords: 3, batchSize: 500 };
    const { responses } = await member("a").request("fetch", {
      ...limits,
      forgottenTopicsData: [],
    });
    expect(responses[0].partitions[0].records).toHaveLength(2 * batch(2).length);
    expect(await member("b").fetch()).toBe("4-5#1");
    expect(memory.usedBytes).toBe(0);
  });

  test("is woken by a new record, by a release and by an expired lock", async () => {
    const { produce, member, clock } = await start();
    const [a, b] = [member("a"), member("b")];
    const first = a.fetch();
    expect(await stateOf(first)).toBe("pending");
    produce(batch(1));
    expect(await first).toBe("0-0#1");
    const second = b.fetch();
    expect(await a.acknowledge([[0, 0, RELEASE]])).toBe("");
    expect(await second).toBe("0-0#2");
    const third = a.fetch({ maxWaitMs: 2 * LOCK_MS });
    await clock.advance(LOCK_MS);
    expect(await third).toBe("0-0#3");
    expect(await b.acknowledge([[0, 0, ACCEPT]])).toBe("INVALID_RECORD_STATE");
  });

  test("waits for min bytes until its time is up", async () => {
    const { produce, member, clock } = await start();
    produce(batch(1));
    const fetched = member("a").fetch({ minBytes: batch(1).length + 1 });
    expect(await stateOf(fetched)).toBe("pending");
    await clock.advance(500);
    expect(await fetched).toBe("0-0#1");
  });

  test("that waits learns at once that the leader has changed", async () => {
    const { member, replica } = await start();
    const fetched = member("a").fetch();
    await settle();
    replica.resign();
    expect(await fetched).toBe("NOT_LEADER_OR_FOLLOWER");
  });

  test("delivers nothing on a leader that cannot confirm its leadership", async () => {
    const { produce, member, replica } = await start();
    produce(batch(1));
    replica.confirmLeadership = () => Promise.resolve(false);
    expect(await member("a").fetch()).toBe("NOT_LEADER_OR_FOLLOWER");
  });

  test("delivers no record that was accepted on a leader whose term this broker has missed", async () => {
    const { node, produce, member, stored } = await start();
    produce(batch(1), batch(1), batch(1));
    const a = member("a");
    expect(await a.fetch({ maxRecords: 1 })).toBe("0-0#1");
    Object.assign(stored, { leaderEpoch: 4, startOffset: 2 });
    await node.lead({ leaderEpoch: 5, partitionEpoch: 2 });
    expect(await a.fetch()).toBe("NOT_LEADER_OR_FOLLOWER");
    expect(await a.fetch()).toBe("2-2#1");
  });

  test("respects the locks of an earlier leader epoch if no other broker has led", async () => {
    const { node, produce, member } = await start();
    produce(batch(1), batch(1));
    const a = member("a");
    expect(await a.fetch({ maxRecords: 1 })).toBe("0-0#1");
    await node.lead({ leaderEpoch: 5, partitionEpoch: 2 });
    expect(await member("b").fetch()).toBe("1-1#1");
    expect(await a.acknowledge([[0, 0, ACCEPT]])).toBe("");
  });

  test("with read_committed gets no aborted record, and none of an open transaction", async () => {
    const group = {
      "share.auto.offset.reset": "earliest",
      "share.isolation.level": "read_committed",
    };
    const { node, produce, member } = await start({ group });
    const inTransaction = (producerId: number) =>
      batch(1, { isTransactional: true, producerId, producerEpoch: 0, baseSequence: 0 });
    produce(inTransaction(9), batch(1), inTransaction(8));
    node.log().aborted = [{ producerId: 9, firstOffset: 0, lastOffset: 5, lastStableOffset: 0 }];
    node.log().unstableOffset = 2;
    expect(await member("a").fetch()).toBe("1-1#1");
  });
});

test.each([
  ["durable", "0-0#1"],
  ["kafka", ""],
])("a record sent while a new group is away, in the %s profile", async (profile, expected) => {
  const { produce, member, clock } = await start({
    broker: { "holdfast.profile": profile },
    group: {},
  });
  const poll = async (consumer: Member) => {
    const fetched = consumer.fetch();
    await settle();
    await clock.advance(500);
    consumer.context.close();
    return fetched;
  };
  await poll(member("a"));
  produce(batch(1));
  expect(await poll(member("b"))).toBe(expected);
});

describe("an acknowledgement", () => {
  test("succeeds only once it is stored", async () => {
    const { produce, member, coordinator } = await start();
    produce(batch(3));
    const a = member("a");
    await a.fetch();
    const write = Promise.withResolvers();
    coordinator.respond = () => write.promise;
    const acknowledged = a.acknowledge([[0, 2, ACCEPT, ACCEPT, GAP]]);
    expect(await stateOf(acknowledged)).toBe("pending");
    expect(coordinator.writes.at(-1)).toMatchObject({
      deliveryCompleteCount: 3,
      batches: [
        { firstOffset: 0, lastOffset: 1, deliveryState: 2, deliveryCount: 1 },
        { firstOffset: 2, lastOffset: 2, deliveryState: 4, deliveryCount: 1 },
      ],
    });
    write.resolve();
    expect(await acknowledged).toBe("");
  });

  test("can be repeated after its write has failed, but not after the leader was fenced", async () => {
    const { produce, member, coordinator } = await start();
    produce(batch(1));
    const a = member("a");
    await a.fetch();
    const errors: string[] = [];
    for (const error of [
      "NOT_COORDINATOR",
      "FENCED_LEADER_EPOCH",
      "FENCED_LEADER_EPOCH",
    ] as const) {
      coordinator.respond = () => Promise.reject(new KafkaError(error));
      errors.push(await a.acknowledge([[0, 0, ACCEPT]]));
    }
    expect(errors).toEqual([
      "COORDINATOR_NOT_AVAILABLE",
      "NOT_LEADER_OR_FOLLOWER",
      "UNKNOWN_TOPIC_OR_PARTITION",
    ]);
  });

  test("of type reject reaches the dead-letter topic although the member leaves at once", async () => {
    const group = {
      "share.auto.offset.reset": "earliest",
      "errors.deadletterqueue.topic.name": "dlq.t",
    };
    const { produce, member, coordinator } = await start({ group });
    produce(batch(1));
    const a = member("a");
    await a.fetch();
    const acknowledged = a.acknowledge([[0, 0, REJECT]]);
    a.context.close();
    await acknowledged;
    await settle();
    expect(coordinator.letters).toMatchObject([{ firstOffset: 0, cause: "rejected" }]);
    expect(coordinator.writes.at(-1)?.batches).toMatchObject([{ deliveryState: 4 }]);
  });

  test.each<[string, Batch[]]>([
    ["offsets in reverse", [[1, 0, ACCEPT]]],
    [
      "batches out of order",
      [
        [1, 1, ACCEPT],
        [0, 0, ACCEPT],
      ],
    ],
    ["no type", [[0, 0]]],
    ["too few types", [[0, 2, ACCEPT, ACCEPT]]],
    [
      "an unknown type",
      [
        [0, 0, ACCEPT],
        [1, 1, 5],
      ],
    ],
    ["a renewal that the request does not announce", [[0, 0, RENEW]]],
    ["an offset beyond the safe integers", [[0, 2n ** 63n - 1n, ACCEPT]]],
  ])("with %s is rejected, and changes nothing", async (_name, acknowledgements) => {
    const { produce, member } = await start();
    produce(batch(3));
    const a = member("a");
    await a.fetch();
    expect(await a.acknowledge(acknowledgements)).toBe("INVALID_REQUEST");
    expect(await a.acknowledge([[0, 2, RELEASE]])).toBe("");
  });
});

describe("a session", () => {
  test.each([
    ["its last request", (a: Member) => a.acknowledge([], { shareSessionEpoch: -1 })],
    ["its connection's end", (a: Member) => Promise.try(() => a.context.close())],
  ])("is closed by %s, which uses up a delivery", async (_name, close) => {
    const { produce, member, shares } = await start();
    produce(batch(2));
    const a = member("a");
    await a.fetch();
    await close(a);
    expect(shares.sessions.count).toBe(0);
    expect(await member("b").fetch()).toBe("0-1#2");
  });

  test("is the last thing that keeps its group's share partitions in memory", async () => {
    const { produce, member, shares } = await start();
    produce(batch(1), batch(1));
    const [a, b] = [member("a"), member("b")];
    await Promise.all([a.fetch({ maxRecords: 1 }), b.fetch()]);
    a.context.close();
    expect(shares.partitions).toHaveLength(1);
    b.context.close();
    expect(shares.partitions).toHaveLength(0);
  });

  test.each([
    ["SHARE_SESSION_NOT_FOUND", { memberId: "unknown" }],
    ["INVALID_SHARE_SESSION_EPOCH", { shareSessionEpoch: 7 }],
    ["INVALID_REQUEST", { shareSessionEpoch: 0, acknowledgements: [[0, 0, ACCEPT]] }],
    ["INVALID_REQUEST", { memberId: "x".repeat(37) }],
    ["INVALID_REQUEST", { groupId: null }],
    ["INVALID_REQUEST", { isRenewAck: true }],
    ["INVALID_REQUEST", { shareAcquireMode: 2 }],
  ])("goes on after a request that gets %s: %o", async (error, fields) => {
    const { produce, member } = await start();
    produce(batch(1));
    const a = member("a");
    await a.fetch();
    expect(await a.fetch(fields)).toBe(error);
    expect(await a.acknowledge([[0, 0, ACCEPT]], { shareSessionEpoch: 1 })).toBe("");
  });

  test("beyond the limit is rejected after the wait, and an unknown topic at once", async () => {
    const { member, clock } = await start({
      broker: { "group.share.max.share.sessions": "1", "group.share.max.size": "1" },
    });
    expect(await member("a").fetch({ topicId: OTHER_TOPIC_ID })).toBe("UNKNOWN_TOPIC_ID");
    const fetched = member("b").fetch();
    expect(await stateOf(fetched)).toBe("pending");
    await clock.advance(500);
    expect(await fetched).toBe("SHARE_SESSION_LIMIT_REACHED");
  });
});

describe("the count of a group's dropped records", () => {
  const DEAD_LETTERS = { "errors.deadletterqueue.topic.name": "dlq.t" };
  const fail = (name: "NOT_COORDINATOR" | "FENCED_LEADER_EPOCH") => () =>
    Promise.reject(new KafkaError(name));

  /** Gives a member the offsets 0 to 5 for their last delivery. */
  async function atLastDelivery(config = {}) {
    const group = { "share.auto.offset.reset": "earliest", "share.delivery.count.limit": "2" };
    const world = await start({ group: { ...group, ...config } });
    world.produce(batch(6));
    const a = world.member("a");
    await a.fetch();
    await a.acknowledge([[0, 5, RELEASE]]);
    expect(await a.fetch()).toBe("0-5#2");
    const counts = () => settle().then(() => world.shares.droppedRecords.byGroup.get("g"));
    expect(await counts()).toBeUndefined();
    return { ...world, a, counts };
  }

  test.each([
    ["no dead-letter topic", {}, true, { "delivery-limit": 3, rejected: 1 }],
    ["dead letters that fail", DEAD_LETTERS, false, { "delivery-limit": 3, rejected: 1 }],
    ["written dead letters", DEAD_LETTERS, true, undefined],
  ])("with %s", async (_case, config, canWrite, expected) => {
    const { a, clock, coordinator, counts } = await atLastDelivery(config);
    if (!canWrite) coordinator.respondToLetters = fail("NOT_COORDINATOR");
    expect(await a.acknowledge([[0, 4, ACCEPT, GAP, REJECT, RELEASE, RELEASE]])).toBe("");
    await clock.advance(LOCK_MS);
    expect(await counts()).toEqual(expected);
  });

  test("includes the records of a member that disconnects", async () => {
    const { a, counts } = await atLastDelivery();
    a.context.close();
    expect(await counts()).toEqual({ "delivery-limit": 6, rejected: 0 });
  });

  test("includes an expiry that was not stored, but no such release", async () => {
    const { a, clock, coordinator, counts } = await atLastDelivery();
    coordinator.respond = fail("NOT_COORDINATOR");
    await a.acknowledge([[0, 5, RELEASE]]);
    expect(await counts()).toBeUndefined();
    await clock.advance(LOCK_MS);
    expect(await counts()).toEqual({ "delivery-limit": 6, rejected: 0 });
  });

  test("leaves out an expiry on a fenced leader, whose successor delivers the records", async () => {
    const { clock, coordinator, counts } = await atLastDelivery();
    coordinator.respond = fail("FENCED_LEADER_EPOCH");
    await clock.advance(LOCK_MS);
    expect(await counts()).toBeUndefined();
  });
});
