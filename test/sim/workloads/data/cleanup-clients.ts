import { must } from "../../../../src/base/assert.ts";
import { randomBelow } from "../../../../src/base/random.ts";
import { type ConsumerWorld, SimConsumer } from "../../../../src/sim/clients/consumer.ts";
import { type ProducerWorld, SimProducer } from "../../../../src/sim/clients/producer.ts";
import { HistoryRecorder } from "../../../../src/sim/clients/recorder.ts";
import type { PlannedTopic } from "../../../../src/sim/cluster/plan.ts";
import type { PartitionRef } from "../../../../src/sim/cluster/world.ts";
import type { PartitionTracker } from "./partition-tracker.ts";
import type { ReplicaChecks } from "./replica-checks.ts";

/**
 * Runs the clients of a topic with retention or compaction: a producer of keyed records and
 * tombstones, and a consumer that keeps starting over, so that it reads the cleaned segments.
 *
 * They are checked against the committed log and stay out of the run's history, which therefore
 * needs no exceptions for deleted records.
 */
export async function runCleanupClients(
  clientWorld: ProducerWorld,
  topic: PlannedTopic,
  checks: ReplicaChecks,
): Promise<void> {
  const world = { ...clientWorld, topics: [topic], history: new HistoryRecorder() };
  // As in Kafka, a new replica cannot know the producer state of batches that were cleaned up.
  const producer = new SimProducer(
    { ...world, mayLose: true },
    {
      name: "keyed",
      acks: -1,
      isIdempotent: true,
      batchesPerSecond: 3,
      compression: "lz4",
      keyCount: 40,
      understatesMaxTimestamp: true,
      maxBackdateMs: topic.maxBackdateMs ?? 0,
    },
  );
  const consumerWorld = withReadChecks(world, checks);
  const consume = async (): Promise<void> => {
    const { clock, random, sleep, isOver } = world;
    while (!isOver()) {
      await sleep(randomBelow(random, 6_000));
      const endMs = clock.nowMs + 2_000;
      await new SimConsumer(consumerWorld, { name: "rereader" }).run(() => clock.nowMs > endMs);
    }
  };
  await Promise.all([producer.run(), consume()]);
}

/** Makes a consumer skip deleted records, and checks what it reads against the committed log. */
export function withReadChecks(world: ConsumerWorld, checks: ReplicaChecks): ConsumerWorld {
  const trackerOf = (partition: PartitionRef): PartitionTracker =>
    must(
      checks.trackerOf(partition, world.topicIds?.get(partition.topic)),
      "a partition that was read is tracked",
    );
  return {
    ...world,
    deletedEndOffsetOf: (partition) => trackerOf(partition).cleanup.deletedEndOffset,
    onRead: (partition, range) => {
      const { mayLose, cleanup } = trackerOf(partition);
      const read = { reader: "a consumer", ...range };
      if (mayLose) cleanup.checkGapless(read);
      else cleanup.checkRead(read);
    },
  };
}
