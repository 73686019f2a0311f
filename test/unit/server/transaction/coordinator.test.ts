import { describe, expect, test } from "vitest";
import { KafkaError } from "../../../../src/protocol/errors/kafka-error.ts";
import { NO_LEADER } from "../../../../src/server/metadata/image.ts";
import { COMPLETION_WAIT_MS } from "../../../../src/server/transaction/coordinator.ts";
import { partitionSetOf, TRANSACTION_STATES } from "../../../../src/server/transaction/metadata.ts";
import { WALL_ORIGIN_MS } from "../../../support/manual-clock.ts";
import { watch } from "../coordinator/support/group-world.ts";
import {
  ID,
  metadataIn,
  OPTIONS,
  PRODUCER,
  TIMEOUT_MS,
  TransactionWorld,
} from "./support/transaction-world.ts";
import { ALL_ON } from "../../../../src/server/config/switches.ts";

const NEXT = { ...PRODUCER, producerEpoch: 6 };

/** Returns a world with an ongoing transaction on "orders", whose markers the test acknowledges. */
function ongoing(...partitionIndexes: number[]): Promise<TransactionWorld> {
  const world = new TransactionWorld();
  world.acknowledgesMarkers = false;
  const partitions = partitionSetOf([["orders", partitionIndexes]]);
  return world.seed(metadataIn("Ongoing", { partitions })).load();
}

/** Returns a world in which orders-0 has yet to acknowledge a commit marker. */
async function completing(version: number): Promise<TransactionWorld> {
  const world = await ongoing(0);
  await world.finish(world.end(PRODUCER, "commit", version));
  return world;
}

async function lastState(world: TransactionWorld): Promise<string | undefined> {
  await world.clock.runUntilIdle();
  return (await world.records()).at(-1)?.metadata?.state;
}

describe("markers", () => {
  test("are sent after Prepare is committed, and Complete is written after the last one", async () => {
    const world = await ongoing(0, 1);
    world.log.autoCommit = false;
    const result = watch(world.end(PRODUCER, "commit", 5));
    expect(await lastState(world)).toBe("PrepareCommit");
    expect([result.isSettled, world.sent]).toEqual([false, []]);
    world.log.commit();
    await world.clock.runUntilIdle();
    expect(result.value).toEqual({ error: "NONE", ...NEXT });
    const marker = { ...NEXT, transactionResult: true, coordinatorEpoch: 0, transactionVersion: 2 };
    expect(world.sent).toMatchObject([
      { leaderId: 1, marker: { ...marker, topics: [{ name: "orders", partitionIndexes: [0] }] } },
      { leaderId: 2, marker: { ...marker, topics: [{ name: "orders", partitionIndexes: [1] }] } },
    ]);
    world.sent[1]!.respond();
    expect(await lastState(world)).toBe("PrepareCommit");
    world.sent[0]!.respond();
    expect(await lastState(world)).toBe("CompleteCommit");
  });

  test("are sent if Prepare commits after the request has timed out", async () => {
    const world = await ongoing(0);
    world.log.autoCommit = false;
    const result = watch(world.end(PRODUCER, "commit", 4));
    await world.clock.advance(OPTIONS.writeTimeoutMs);
    expect(result.value?.error).toBe("COORDINATOR_NOT_AVAILABLE");
    world.log.commit();
    await world.clock.runUntilIdle();
    expect(world.sent).toHaveLength(1);
  });

  test("are not sent if the log rejects Prepare", async () => {
    const world = await ongoing(0);
    world.log.appendError = new KafkaError("NOT_ENOUGH_REPLICAS");
    const result = await world.finish(world.end(PRODUCER, "commit", 5));
    expect([result.error, world.sent]).toEqual(["COORDINATOR_NOT_AVAILABLE", []]);
    expect(await world.verify(PRODUCER)).toBe("NONE");
  });

  test("are retried until they succeed, with a warning if that takes long", async () => {
    const world = await completing(5);
    world.sent[0]!.fail(new KafkaError("NETWORK_EXCEPTION"));
    const errors = ["NOT_ENOUGH_REPLICAS", "TRANSACTION_COORDINATOR_FENCED"] as const;
    for (let retry = 1; retry < 30; retry += 1) {
      await world.clock.advance(500);
      world.sent[retry]!.respond(errors[retry % 2]);
    }
    await world.clock.advance(500);
    expect(await lastState(world)).toBe("PrepareCommit");
    expect(world.warnings).toEqual(["Failed to write a transaction marker; still retrying"]);
    world.sent[30]!.respond();
    expect(await lastState(world)).toBe("CompleteCommit");
    expect(world.sent).toHaveLength(31);
  });

  test("go to a new leader at once, and only its acknowledgement counts", async () => {
    const world = await completing(4);
    await world.setLeader(1, 3);
    await world.setLeader(0, 2);
    expect(world.sent.map(({ leaderId }) => leaderId)).toEqual([1, 2]);
    world.sent[0]!.respond();
    expect(await lastState(world)).toBe("PrepareCommit");
    world.sent[1]!.respond();
    expect(await lastState(world)).toBe("CompleteCommit");
  });

  test("wait for a partition that has no leader", async () => {
    const world = await ongoing(0);
    await world.setLeader(0, NO_LEADER);
    await world.finish(world.end(PRODUCER, "abort", 5));
    await world.clock.advance(2 * TIMEOUT_MS);
    expect([await lastState(world), world.sent]).toEqual(["PrepareAbort", []]);
    world.acknowledgesMarkers = true;
    await world.setLeader(0, 3);
    expect(await lastState(world)).toBe("CompleteAbort");
  });

  test("are dropped for a deleted topic", async () => {
    const world = await completing(5);
    await world.deleteTopic("orders");
    world.sent[0]!.respond();
    await world.clock.runUntilIdle();
    expect((await world.history()).slice(1)).toEqual(["PrepareCommit 7/6", "CompleteCommit 7/6"]);
  });

  test("are skipped with a warning for a partition that has seen a later epoch", async () => {
    const world = await completing(5);
    world.sent[0]!.respond("INVALID_PRODUCER_EPOCH");
    expect(await lastState(world)).toBe("CompleteCommit");
    expect(world.warnings).toHaveLength(1);
  });

  test("stop when the coordinator is deposed", async () => {
    const world = await ongoing(0, 1);
    await world.finish(world.end(PRODUCER, "commit", 5));
    world.sent[0]!.respond("NOT_LEADER_OR_FOLLOWER");
    const waiting = watch(world.add(NEXT, 0, 5));
    await world.clock.runUntilIdle();
    await world.resign();
    expect(waiting.value).toBe("NOT_COORDINATOR");
    world.sent[1]!.respond();
    await world.setLeader(0, 3);
    await world.clock.advance(TIMEOUT_MS);
    expect(world.sent).toHaveLength(2);
    expect(await lastState(world)).toBe("PrepareCommit");
  });

  test("are not sent again while the log rejects Complete", async () => {
    const world = await completing(5);
    world.log.appendError = new KafkaError("NOT_ENOUGH_REPLICAS");
    world.sent[0]!.respond();
    await world.clock.advance(2_000);
    expect(await world.finish(world.add(NEXT, 0, 5))).toBe("CONCURRENT_TRANSACTIONS");
    world.log.appendError = null;
    await world.clock.advance(2_000);
    expect([await lastState(world), world.sent.length]).toEqual(["CompleteCommit", 1]);
  });

  test("from before a reload of the shard do not complete the transaction", async () => {
    const world = await completing(4);
    world.log.autoCommit = false;
    void world.init(null, { transactionalId: "other" });
    await world.clock.runUntilIdle();
    world.log.lose(new KafkaError("NOT_ENOUGH_REPLICAS_AFTER_APPEND"));
    world.log.autoCommit = true;
    world.log.commit();
    await world.clock.runUntilIdle();
    expect(world.sent).toHaveLength(2);
    world.sent[0]!.respond();
    expect(await lastState(world)).toBe("Empty");
    world.sent[1]!.respond();
    expect(await lastState(world)).toBe("CompleteCommit");
  });
});

describe("a request that meets a completing transaction", () => {
  test.each([
    ["classic", 4, 3, PRODUCER],
    ["version 2", 5, 5, NEXT],
  ])("begins the next one in the batch that completes it (%s)", async (_name, end, add, next) => {
    const world = await completing(end);
    const result = watch(world.add(next, 1, add));
    await world.clock.advance(COMPLETION_WAIT_MS - 1);
    expect(result.isSettled).toBe(false);
    const batchCount = world.log.batches.length;
    world.sent[0]!.respond();
    await world.clock.runUntilIdle();
    expect(result.value).toBe("NONE");
    expect(world.log.batches).toHaveLength(batchCount + 1);
    expect(await world.verify(next, 1)).toBe("NONE");
    expect(await world.verify(next, 0)).toBe("TRANSACTION_ABORTABLE");
  });

  test.each([
    ["classic", 4, 3, PRODUCER, 0],
    ["version 2", 5, 5, NEXT, 100],
  ])(
    "waits only as long as on Kafka with the kafka profile (%s)",
    async (_name, end, add, next, waitMs) => {
      const world = new TransactionWorld({ switches: ALL_ON });
      world.acknowledgesMarkers = false;
      const partitions = partitionSetOf([["orders", [0]]]);
      await world.seed(metadataIn("Ongoing", { partitions })).load();
      await world.finish(world.end(PRODUCER, "commit", end));
      const result = watch(world.add(next, 1, add));
      await world.clock.runUntilIdle();
      expect(result.isSettled).toBe(waitMs === 0);
      await world.clock.advance(waitMs);
      expect(result.value).toBe("CONCURRENT_TRANSACTIONS");
    },
  );

  test("does not wait if it is a verification or a classic EndTxn", async () => {
    const world = await completing(4);
    const next = watch(world.add(PRODUCER));
    const late = [watch(world.verify(PRODUCER)), watch(world.end(PRODUCER, "commit", 4))];
    await world.clock.runUntilIdle();
    expect(late).toMatchObject([
      { value: "CONCURRENT_TRANSACTIONS" },
      { value: { error: "NONE" } },
    ]);
    world.sent[0]!.respond();
    expect([await lastState(world), next.value]).toEqual(["Ongoing", "NONE"]);
  });

  test("cannot affect the next one with the old epoch", async () => {
    const world = await completing(5);
    const requests = [world.add(NEXT, 0, 5), world.add(PRODUCER, 1, 5)];
    const retry = world.end(PRODUCER, "commit", 5);
    await world.clock.runUntilIdle();
    world.sent[0]!.respond();
    expect(await world.finish(Promise.all(requests))).toEqual(["NONE", "PRODUCER_FENCED"]);
    expect((await retry).error).toBe("PRODUCER_FENCED");
    expect(await lastState(world)).toBe("Ongoing");
  });
});

describe("failover", () => {
  test.each(TRANSACTION_STATES)("in state %s keeps the state or completes it", async (state) => {
    const world = new TransactionWorld();
    world.acknowledgesMarkers = false;
    await world.seed(metadataIn(state)).load();
    world.sent.length = 0;
    world.acknowledgesMarkers = true;
    await world.failOver();
    const expected = state.replace("Prepare", "Complete");
    const [described] = await world.coordinator.describeTransactions([ID]);
    expect(described).toMatchObject({ transactionState: expected, ...PRODUCER });
    const marker = {
      ...PRODUCER,
      coordinatorEpoch: 1,
      transactionResult: state === "PrepareCommit",
    };
    expect(world.sent).toMatchObject(expected === state ? [] : [{ marker }]);
  });

  test("takes back an outcome that was not committed, and so was never reported", async () => {
    const world = await ongoing(0);
    world.log.autoCommit = false;
    const results = [world.end(PRODUCER, "commit", 4), world.end(PRODUCER, "abort", 4)];
    await world.clock.runUntilIdle();
    await world.failOver();
    const errors = (await Promise.all(results)).map(({ error }) => error);
    expect([errors, world.sent]).toEqual([["NOT_COORDINATOR", "NOT_COORDINATOR"], []]);
    expect(await world.verify(PRODUCER)).toBe("NONE");
  });

  test("sends no marker for an inherited Prepare record until it is committed", async () => {
    const world = new TransactionWorld().seed(metadataIn("Ongoing"));
    world.log.autoCommit = false;
    await world.seed(metadataIn("PrepareCommit")).load();
    expect(world.sent).toEqual([]);
    expect(await world.verify(PRODUCER)).toBe("COORDINATOR_LOAD_IN_PROGRESS");
    world.log.commit();
    expect(await lastState(world)).toBe("CompleteCommit");
  });

  test("a coordinator without its lease verifies and acknowledges nothing", async () => {
    const world = await ongoing(0);
    world.log.mayAck = false;
    const errors = [
      await world.verify(PRODUCER),
      await world.finish(world.add(PRODUCER)),
      await world.finish(world.add(NEXT)),
      (await world.finish(world.end(PRODUCER, "commit", 4))).error,
    ];
    expect(new Set(errors)).toEqual(new Set(["NOT_COORDINATOR"]));
  });

  test("a partition is verified only once its addition is committed", async () => {
    const world = await ongoing(0);
    world.log.autoCommit = false;
    const added = [watch(world.add(PRODUCER, 1)), watch(world.add(PRODUCER, 1))];
    await world.clock.runUntilIdle();
    expect(added).toMatchObject([{ isSettled: false }, { isSettled: false }]);
    expect(await world.verify(PRODUCER, 1)).toBe("TRANSACTION_ABORTABLE");
    world.log.commit();
    await world.clock.runUntilIdle();
    expect(await world.verify(PRODUCER, 1)).toBe("NONE");
  });
});

describe("timeouts and expiration", () => {
  test.each([
    [0, "PRODUCER_FENCED"],
    [2, "NONE"],
  ])("the first scan after the timeout aborts at transaction.version %i", async (level, error) => {
    const world = new TransactionWorld().setTransactionVersion(level);
    await world.seed(metadataIn("Ongoing")).load();
    await world.clock.advance(TIMEOUT_MS);
    // Adding a partition does not extend the timeout.
    expect(await world.finish(world.add(PRODUCER, 1))).toBe("NONE");
    await world.clock.advance(OPTIONS.timeoutScanIntervalMs);
    expect((await world.history()).slice(2)).toEqual(["PrepareAbort 7/6", "CompleteAbort 7/6"]);
    expect((await world.finish(world.end(PRODUCER, "commit", 4))).error).toBe("PRODUCER_FENCED");
    expect((await world.finish(world.init(PRODUCER))).error).toBe(error);
  });

  test.each([-1, 1])(
    "a new coordinator's first scan aborts a start %i timeouts away",
    async (sign) => {
      const startTimestampMs =
        WALL_ORIGIN_MS + sign * (TIMEOUT_MS + OPTIONS.timeoutScanIntervalMs + 1);
      const world = new TransactionWorld().seed(metadataIn("Ongoing", { startTimestampMs }));
      await world.load();
      await world.clock.advance(OPTIONS.timeoutScanIntervalMs);
      expect(await lastState(world)).toBe("CompleteAbort");
    },
  );

  test.each(TRANSACTION_STATES)("an id in state %s expires unless it is open", async (state) => {
    const world = new TransactionWorld();
    world.acknowledgesMarkers = false;
    const metadata = metadataIn(state, { timeoutMs: OPTIONS.maxTimeoutMs });
    await world.seed(metadata).load();
    await world.clock.advance(OPTIONS.expirationMs - 1);
    expect(await world.history()).toHaveLength(1);
    await world.clock.advance(1);
    const isOpen = metadata.partitions.size > 0;
    expect((await world.history()).slice(1)).toEqual(isOpen ? [] : ["tombstone"]);
  });

  test("more ids than fit one scan or one batch expire without waiting for the interval", async () => {
    const world = new TransactionWorld({ maxBatchBytes: 10_000 });
    const metadata = metadataIn("Empty", { updateTimestampMs: 0 });
    for (let index = 0; index < 1_100; index += 1) world.seed(metadata, `id-${index}`);
    await world.load();
    await world.clock.advance(OPTIONS.expirationScanIntervalMs + 1_000);
    expect((await world.history()).filter((each) => each === "tombstone")).toHaveLength(1_100);
  });

  test.each([
    ["timed-out transactions", "Ongoing", OPTIONS.timeoutScanIntervalMs],
    ["expired ids", "Empty", OPTIONS.expirationScanIntervalMs],
  ] as const)(
    "the scan for %s keeps the broker's schedule after a failover",
    async (_name, state, intervalMs) => {
      const world = new TransactionWorld();
      await world.seed(metadataIn(state, { startTimestampMs: 0, updateTimestampMs: 0 })).load();
      await world.clock.advance(intervalMs / 2);
      await world.failOver();
      await world.clock.advance(intervalMs / 2 - 1);
      expect(await world.history()).toHaveLength(1);
      await world.clock.advance(1);
      expect((await world.history()).length).toBeGreaterThan(1);
    },
  );
});

test("the metrics count each outcome once, and the markers that are pending", async () => {
  const world = await completing(5);
  await world.setLeader(0, NO_LEADER);
  await world.failOver();
  expect(world.coordinator.stats()).toMatchObject({
    loads: { count: 2 },
    markers: { pending: 1, leaderless: 1 },
  });
  world.acknowledgesMarkers = true;
  await world.setLeader(0, 1);
  await world.finish(world.add(await world.finish(world.end(NEXT, "abort", 5))));
  await world.clock.advance(TIMEOUT_MS + OPTIONS.timeoutScanIntervalMs);
  expect(world.coordinator.stats()).toMatchObject({
    ended: { commit: 1, abort: 1, timeout: 1 },
    markers: { pending: 0, leaderless: 0 },
  });
});

describe("limits", () => {
  const WIDE = { wide: Array.from({ length: 100 }, (_, index) => index) };

  test("new ids are rejected first, and accepted again once old ones have expired", async () => {
    const world = new TransactionWorld({ maxStateBytes: 1_000 });
    await world.seed(metadataIn("Empty")).seed(metadataIn("Empty"), "second").load();
    const initThird = () => world.finish(world.init(null, { transactionalId: "third" }));
    expect((await initThird()).error).toBe("COORDINATOR_NOT_AVAILABLE");
    expect(world.warnings).toEqual([expect.stringContaining("holdfast.transaction.state.max")]);
    expect(await world.finish(world.addAll(PRODUCER, WIDE))).toContain("NONE");
    expect(await world.finish(world.add(PRODUCER))).toBe("COORDINATOR_NOT_AVAILABLE");
    expect((await world.finish(world.end(PRODUCER, "commit", 5))).error).toBe("NONE");
    await world.clock.advance(OPTIONS.expirationMs);
    expect((await initThird()).error).toBe("NONE");
  });

  test("a transaction stops growing while its Prepare record still fits a batch", async () => {
    const world = new TransactionWorld({ maxBatchBytes: 500 });
    await world.seed(metadataIn("Empty")).load();
    const errors = new Set<string | undefined>();
    for (const index of WIDE.wide) {
      errors.add((await world.finish(world.addAll(PRODUCER, { wide: [index] })))[0]);
    }
    expect([...errors]).toEqual(["NONE", "UNKNOWN_SERVER_ERROR"]);
    expect((await world.finish(world.end(PRODUCER, "commit", 5))).error).toBe("NONE");
  });
});
