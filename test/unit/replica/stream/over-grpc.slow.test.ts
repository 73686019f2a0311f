import { afterEach, describe, expect, test } from "vitest";
import { eventLoopTick, SystemClock } from "../../../../src/base/clock.ts";
import { SILENT_LOGGER } from "../../../../src/base/logger.ts";
import { SeededRandom } from "../../../../src/base/random.ts";
import { ReplicationSenders } from "../../../../src/replica/stream/replication-senders.ts";
import { ReplicationReceivers } from "../../../../src/replica/stream/replication-receivers.ts";
import { REPLICATION_SERVICE } from "../../../../src/replica/stream/replication-codec.ts";
import { CREDIT_BYTES } from "../../../../src/replica/stream/replication-messages.ts";
import { GrpcRpc } from "../../../../src/rpc/grpc-rpc.ts";
import { proxies } from "../../rpc/proxies.ts";
import { TestFollowerLog, TestLeaderPartition, TestLeaderPartitions, topicOf } from "./support.ts";
import { helloOf, Wire } from "./world.ts";
import { spinUntil } from "../../../support/until.ts";

const TOPIC_COUNT = 4;
const BATCH_BYTES = 100_000;
/** Batches per topic, for 50 MB in total. */
const BATCH_COUNT = 125;

/**
 * The other stream tests run in virtual time. This one covers what only a real network can show.
 */
describe("replication over gRPC", () => {
  const clock = new SystemClock();
  const rpc = new GrpcRpc({ clock }, { tls: null });
  const closers: (() => unknown)[] = [];
  const proxySet = proxies();

  afterEach(async () => {
    for (const close of closers.splice(0).reverse()) await close();
    await proxySet.close();
  });

  test("delivers 50 MB intact and in order across a broken connection", async () => {
    const leaderPartitions = new TestLeaderPartitions();
    const wire = new Wire();
    const all = Array.from({ length: TOPIC_COUNT }, () => new TestLeaderPartition());
    for (const [topic, led] of all.entries()) leaderPartitions.byTopic.set(topicOf(topic), led);
    const leader = new ReplicationSenders(
      { clock, logger: SILENT_LOGGER },
      { hello: () => helloOf(1, 1), partitions: leaderPartitions },
    );
    const port = await rpc.listen(
      { host: "127.0.0.1", port: 0 },
      new Map([[REPLICATION_SERVICE, wire.tap(leader.service)]]),
    );
    const proxy = await proxySet.breakable(port.port);
    const follower = new ReplicationReceivers(
      { rpc, clock, random: new SeededRandom(1), logger: SILENT_LOGGER },
      {
        hello: () => helloOf(2, 7),
        addressOf: () => ({ host: "127.0.0.1", port: proxy.port }),
      },
    );
    closers.push(
      () => port.close(),
      () => leader.close(),
      () => follower.close(),
    );
    const followed = all.map((_, topic) => new TestFollowerLog(clock, topicOf(topic)));
    for (const log of followed) follower.follow(1, log);
    // Half of the data exists at the start, and the rest is appended while that half is in flight.
    for (let index = 0; index < BATCH_COUNT; index += 1) {
      for (const led of all) led.append({ sizeBytes: BATCH_BYTES, fill: index });
      if (index > BATCH_COUNT / 2) await eventLoopTick();
    }
    await spinUntil(() => followed.some(({ log }) => log.logEndOffset > BATCH_COUNT / 3));
    proxy.break();
    await spinUntil(() => all.every(({ progress }) => progress.get(2)?.safe === BATCH_COUNT));
    for (const led of all) led.setHighWatermark(BATCH_COUNT);
    await spinUntil(() => followed.every(({ highWatermark }) => highWatermark === BATCH_COUNT));
    for (const [topic, { log, problems }] of followed.entries()) {
      const expected = all[topic]!.log.batches;
      // Compare with Buffer.equals: a deep equality check would take seconds.
      const isEqual = log.batches.every(({ bytes }, index) => bytes.equals(expected[index]!.bytes));
      expect([log.batches.length, isEqual]).toEqual([BATCH_COUNT, true]);
      expect(problems).toEqual([]);
    }
    expect(wire.recordBytes).toBeGreaterThanOrEqual(TOPIC_COUNT * BATCH_COUNT * BATCH_BYTES);
    expect(wire.maxInFlightBytes).toBeLessThanOrEqual(CREDIT_BYTES);
    expect(wire.openedCount).toBeGreaterThanOrEqual(2);
    expect(wire.problems).toEqual([]);
  });
});
