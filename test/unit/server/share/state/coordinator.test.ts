import { describe, expect, test } from "vitest";
import { SILENT_LOGGER } from "../../../../../src/base/logger.ts";
import { KafkaError } from "../../../../../src/protocol/errors/kafka-error.ts";
import { batchBaseOffset } from "../../../../../src/protocol/records/batch.ts";
import { readBatchRecords } from "../../../../../src/protocol/records/record.ts";
import { InlineOffload } from "../../../../../src/server/process/offload.ts";
import type { SharePartitionKey, ShareState } from "../../../../../src/server/share/contract.ts";
import {
  ShareCoordinator,
  type ShareCoordinatorOptions,
} from "../../../../../src/server/share/state/coordinator.ts";
import { decodeStateRecord } from "../../../../../src/server/share/state/records.ts";
import { NO_STATE, type StateRequest } from "../../../../../src/server/share/state/requests.ts";
import { fc } from "../../../../support/fast-check.ts";
import { ManualClock } from "../../../../support/manual-clock.ts";
import { clusterOf, topic, withTopics } from "../../controller/cluster-image.ts";
import { MemoryLog } from "../../coordinator/support/memory-log.ts";

const WITHOUT_ORDERS = withTopics(clusterOf(1), topic("__share_group_state"), topic("events"));
const IMAGE = withTopics(WITHOUT_ORDERS, topic("orders"));
const KEY = {
  groupId: "workers",
  topicId: IMAGE.topicsByName.get("orders")!.topicId,
  partitionIndex: 0,
};
const OTHER_KEY = { ...KEY, topicId: IMAGE.topicsByName.get("events")!.topicId };
const PRUNE_MS = 1_000;
const COLD_MS = 10_000;
const offload = new InlineOffload();

/** One share coordinator on one in-memory partition, with a manual clock. */
class World {
  readonly clock = new ManualClock({ polls: "manual" });
  readonly log = new MemoryLog();
  readonly metadata = { image: IMAGE, pendingImage: IMAGE };
  readonly coordinator: ShareCoordinator;

  constructor(options: Partial<ShareCoordinatorOptions>) {
    const { clock, log, metadata } = this;
    const prune = (_partitionIndex: number, offset: number): Promise<void> => {
      expect(offset).toBeLessThanOrEqual(log.highWatermark);
      log.startOffset = Math.max(log.startOffset, offset);
      return Promise.resolve();
    };
    this.coordinator = new ShareCoordinator(
      { clock, logger: SILENT_LOGGER, offload, metadata, prune },
      {
        updatesPerSnapshot: 2,
        coldSnapshotIntervalMs: COLD_MS,
        pruneIntervalMs: PRUNE_MS,
        maxBatchBytes: 1_000_000,
        compression: "none",
        writeTimeoutMs: 5_000,
        ...options,
      },
    );
  }

  /** Starts a coordinator that has only the committed part of the log. */
  async failOver(): Promise<void> {
    this.coordinator.onResignation(0);
    this.log.truncateToHighWatermark();
    this.log.leaderEpoch += 1;
    this.coordinator.onLeadership(0, this.log.leaderEpoch, this.log);
    await this.advance(0);
  }

  async advance(ms: number): Promise<void> {
    await this.clock.runUntilIdle();
    await this.clock.advance(ms);
    for (let round = 0; round < 2; round += 1) {
      await this.clock.runUntilIdle();
      await this.clock.advance(0);
    }
    await this.clock.runUntilIdle();
  }

  /** Starts a request of state epoch 1. Its result is a state, the name of an error, or "pending". */
  async start(
    kind: StateRequest["kind"],
    state: Partial<ShareState> = {},
    key: SharePartitionKey = KEY,
  ) {
    const call: { result: ShareState | string } = { result: "pending" };
    this.coordinator.serve({ kind, key, state: { ...NO_STATE, stateEpoch: 1, ...state } }).then(
      (result) => (call.result = result),
      (error: unknown) => (call.result = (error as KafkaError).errorName),
    );
    await this.clock.runUntilIdle();
    return call;
  }

  async call(...request: Parameters<World["start"]>): Promise<ShareState | string> {
    return (await this.start(...request)).result;
  }

  /** Returns the kinds of the records that have not been pruned. */
  async kinds(): Promise<string[]> {
    const batches = this.log.batches.filter(
      (batch) => batchBaseOffset(batch) >= this.log.startOffset,
    );
    const records = await Promise.all(
      batches.map((batch) => readBatchRecords(batch, 0, offload, 1e6)),
    );
    return records.flat().map(({ key, value }) => decodeStateRecord(key!, value)!.kind);
  }
}

/** Returns a world in which KEY has state epoch 1 and start offset 0. */
async function initialized(options: Partial<ShareCoordinatorOptions> = {}): Promise<World> {
  const world = new World(options);
  await world.failOver();
  await world.call("initialize", { startOffset: 0 });
  return world;
}

function accepted(firstOffset: number, lastOffset = firstOffset) {
  return [{ firstOffset, lastOffset, deliveryState: 2, deliveryCount: 1 }];
}

describe("requests", () => {
  test("merge writes, and keep the start offset and its count when an older write arrives late", async () => {
    const world = await initialized();
    await world.call("write", {
      startOffset: 5,
      deliveryCompleteCount: 2,
      batches: accepted(8, 9),
    });
    await world.call("write", { startOffset: 5, deliveryCompleteCount: 1 });
    await world.call("write", {
      startOffset: 0,
      deliveryCompleteCount: 7,
      batches: accepted(0, 7),
    });
    const summary = { stateEpoch: 1, leaderEpoch: 0, startOffset: 5, deliveryCompleteCount: 2 };
    expect(await world.call("read")).toEqual({ ...summary, batches: accepted(5, 9) });
    expect(await world.call("readSummary")).toEqual({ ...summary, batches: [] });
    await world.call("write", { startOffset: 10, deliveryCompleteCount: 0 });
    expect(await world.call("read")).toMatchObject({ deliveryCompleteCount: 0, batches: [] });
  });

  test("of an earlier leader are fenced by a read, also after a reset and a failover", async () => {
    const world = await initialized();
    await world.call("write", { leaderEpoch: 9 });
    expect(await world.call("read", { leaderEpoch: 3 })).toMatchObject({ leaderEpoch: 3 });
    expect(await world.call("write", { leaderEpoch: 2 })).toBe("FENCED_LEADER_EPOCH");
    await world.call("initialize", { stateEpoch: 2 });
    await world.failOver();
    expect(await world.call("read", { leaderEpoch: 2 })).toBe("FENCED_LEADER_EPOCH");
  });

  test("of another state epoch are fenced by a reset, which may lower the start offset", async () => {
    const world = await initialized();
    await world.call("write", { startOffset: 8, batches: accepted(9) });
    await world.call("initialize", { stateEpoch: 2, startOffset: 3 });
    expect(await world.call("write", { stateEpoch: 1 })).toBe("FENCED_STATE_EPOCH");
    expect(await world.call("write", { stateEpoch: 3 })).toBe("FENCED_STATE_EPOCH");
    expect(await world.call("initialize", { stateEpoch: 1 })).toBe("FENCED_STATE_EPOCH");
    expect(await world.call("read")).toEqual({
      ...NO_STATE,
      stateEpoch: 2,
      startOffset: 3,
      deliveryCompleteCount: 0,
    });
  });

  test("change nothing if they repeat an initialization", async () => {
    const world = await initialized();
    await world.call("write", { startOffset: 8 });
    expect(await world.call("initialize", { startOffset: 0 })).toEqual(NO_STATE);
    expect(await world.call("read")).toMatchObject({ startOffset: 8 });
  });

  test("find no state after a deletion, which may be repeated", async () => {
    const world = await initialized();
    expect([await world.call("delete"), await world.call("delete")]).toEqual([NO_STATE, NO_STATE]);
    expect(await world.call("readSummary")).toEqual(NO_STATE);
    expect([await world.call("read"), await world.call("write")]).toEqual([
      "INVALID_REQUEST",
      "INVALID_REQUEST",
    ]);
    expect(await world.kinds()).toEqual(["snapshot", "tombstone"]);
  });

  test.each<[string, Parameters<World["call"]>, string]>([
    ["an empty group id", ["initialize", {}, { ...KEY, groupId: "" }], "INVALID_REQUEST"],
    ["a negative partition", ["delete", {}, { ...KEY, partitionIndex: -1 }], "INVALID_REQUEST"],
    ["a negative leader epoch", ["read", { leaderEpoch: -1 }], "INVALID_REQUEST"],
    ["a negative state epoch", ["initialize", { stateEpoch: -1 }], "INVALID_REQUEST"],
    ["a start offset below -1", ["write", { startOffset: -2 }], "INVALID_REQUEST"],
    ["a reversed batch", ["write", { batches: accepted(5, 4) }], "INVALID_REQUEST"],
    [
      "an unknown partition",
      ["initialize", {}, { ...KEY, partitionIndex: 1 }],
      "UNKNOWN_TOPIC_OR_PARTITION",
    ],
  ])("with %s are rejected, and write nothing", async (_name, request, error) => {
    const world = await initialized();
    expect(await world.call(...request)).toBe(error);
    expect(world.log.recordCount).toBe(1);
  });

  test("get no response, and no error, that rests on an uncommitted record", async () => {
    const world = await initialized();
    world.log.autoCommit = false;
    const calls = [
      await world.start("delete"),
      await world.start("read"),
      await world.start("readSummary"),
    ];
    expect(calls.map(({ result }) => result)).toEqual(["pending", "pending", "pending"]);
    await world.failOver();
    expect(new Set(calls.map(({ result }) => result))).toEqual(new Set(["NOT_COORDINATOR"]));
    expect(await world.call("read")).toMatchObject({ startOffset: 0 });
  });

  test("are undone if the log rejects their records", async () => {
    const world = await initialized();
    world.log.appendError = new KafkaError("NOT_ENOUGH_REPLICAS");
    expect(await world.call("write", { startOffset: 5 })).toBe("COORDINATOR_NOT_AVAILABLE");
    expect(await world.call("read")).toMatchObject({ startOffset: 0 });
  });
});

describe("snapshots and pruning", () => {
  test("a snapshot follows the configured number of updates, and makes them redundant once it is committed", async () => {
    const world = await initialized();
    for (const offset of [1, 3]) await world.call("write", { batches: accepted(offset) });
    world.log.autoCommit = false;
    await world.start("write", { batches: accepted(5) });
    await world.advance(PRUNE_MS);
    expect(await world.kinds()).toEqual(["snapshot", "update", "update", "snapshot"]);
    world.log.commit();
    await world.advance(0);
    expect(await world.kinds()).toEqual(["snapshot"]);
  });

  test("an idle state pins the log until its cold snapshot, and a quiet log stops growing", async () => {
    const world = await initialized({ updatesPerSnapshot: 0 });
    await world.call("initialize", {}, OTHER_KEY);
    for (const startOffset of [1, 2, 3]) await world.call("write", { startOffset });
    await world.advance(PRUNE_MS);
    expect(world.log.startOffset).toBe(1);
    await world.advance(COLD_MS);
    await world.advance(PRUNE_MS);
    expect(await world.kinds()).toEqual(["snapshot", "snapshot"]);
    const { endOffset } = world.log;
    for (let round = 0; round < 3; round += 1) await world.advance(COLD_MS);
    expect(world.log.endOffset).toBe(endOffset);
  });

  test("a new coordinator loads the same states from the pruned log, after any history", async () => {
    const keys = fc.constantFrom(KEY, OTHER_KEY, { ...KEY, groupId: "others" });
    const states = fc.record({
      stateEpoch: fc.constantFrom(1, 1, 1, 2),
      leaderEpoch: fc.nat(1),
      startOffset: fc.integer({ min: -1, max: 9 }),
      deliveryCompleteCount: fc.nat(3),
      batches: fc.nat(20).map((offset) => accepted(offset)),
    });
    const kinds = fc.constantFrom(
      "initialize",
      "initialize",
      "write",
      "write",
      "write",
      "write",
      "read",
      "delete",
    );
    const steps = fc.oneof(
      { weight: 6, arbitrary: fc.tuple(kinds, states, keys) },
      { weight: 1, arbitrary: fc.constantFrom(PRUNE_MS, COLD_MS, "failover" as const) },
    );
    await fc.assert(
      fc.property(fc.array(steps, { minLength: 10, maxLength: 40 }), async (history) => {
        // The reference never writes a snapshot of its own accord, and never loads its log.
        const reference = await initialized({ updatesPerSnapshot: 500 });
        const world = await initialized();
        for (const step of history) {
          if (step === "failover") await world.failOver();
          else if (typeof step === "number") await world.advance(step);
          else expect(await world.call(...step)).toEqual(await reference.call(...step));
        }
        await world.advance(PRUNE_MS);
        await world.failOver();
        for (const key of [KEY, OTHER_KEY, { ...KEY, groupId: "others" }]) {
          const read = ["read", { leaderEpoch: 1 }, key] as const;
          expect(await world.call(...read)).toEqual(await reference.call(...read));
        }
      }),
    );
  });
});

describe("the state of a deleted topic", () => {
  test.each(["notification", "failover"])(
    "is removed after a %s, in as many batches as it takes",
    async (cause) => {
      const world = await initialized({ maxBatchBytes: 300 });
      for (let index = 0; index < 9; index += 1)
        await world.call("initialize", {}, { ...KEY, groupId: `group-${index}` });
      await world.call("initialize", { startOffset: 4 }, OTHER_KEY);
      world.metadata.pendingImage = WITHOUT_ORDERS;
      if (cause === "failover") await world.failOver();
      else world.coordinator.onTopicsDeleted();
      await world.advance(0);
      expect((await world.kinds()).filter((kind) => kind === "tombstone")).toHaveLength(10);
      expect(await world.call("read", {}, OTHER_KEY)).toMatchObject({ startOffset: 4 });
    },
  );

  test("is not confused with that of a topic that this broker is still applying", async () => {
    const world = await initialized();
    world.metadata.image = WITHOUT_ORDERS;
    await world.failOver();
    expect(await world.kinds()).toEqual(["snapshot"]);
  });
});
