import { buildBatch } from "../../../../src/protocol/records/batch-builder.ts";
import { LeaderPartition } from "../../../../src/replica/partition/leader-partition.ts";
import { CREDIT_BYTES } from "../../../../src/replica/stream/replication-messages.ts";
import { isPartitionInSync, until, waitFor } from "../../../../src/sim/cluster/convergence.ts";
import type { TopicAdmin } from "../../../../src/sim/cluster/topic-admin.ts";
import type { ClusterWorld, PartitionRef } from "../../../../src/sim/cluster/world.ts";
import type { FaultSchedule } from "../../cluster/faults.ts";
import { delayRules } from "./transition-faults.ts";

const LARGE = { topic: "large", partitionIndex: 0 };
/** Two topics, so that with two log directories one shares the large batch's and one does not. */
const SMALL = ["small-a", "small-b"].map((topic) => ({ topic, partitionIndex: 0 }));
const ALL = [LARGE, ...SMALL];
const MAX_BYTES = String(2 * CREDIT_BYTES);
/** Shorter than replica.lag.time.max.ms, so that no record is committed by shrinking the ISR. */
const STALL_MS = 3_500;
const MAX_COMMIT_MS = 2_000;

/**
 * Replicates a batch that is larger than the flow control window to a follower that is slow to write
 * it. The other partitions on the same stream must keep committing, and the batch must arrive in the
 * end (invariant `no-head-of-line-blocking`). Call it while no other fault is active.
 */
export async function checkLargeBatch(schedule: FaultSchedule, admin: TopicAdmin): Promise<void> {
  const { world } = schedule;
  const [leader, follower] = schedule.shuffled(world.brokers);
  if (leader === undefined || follower === undefined) return;
  world.result.logEvent("a batch larger than the replication window, with no other fault active");
  const config = { "max.message.bytes": MAX_BYTES, "segment.bytes": MAX_BYTES };
  const placement = { partitionCount: 1, replicationFactor: 2, replicas: [leader.id, follower.id] };
  for (const { topic } of ALL) await admin.create({ name: topic, config, ...placement }, 0);
  const areInSync = (partitions: readonly PartitionRef[]) => () =>
    partitions.every((each) => isPartitionInSync(world, each));
  if (!(await until(world, areInSync(ALL), "the topics for a large batch to be in sync"))) return;

  const rules = delayRules(`${LARGE.topic}-0/**`, STALL_MS);
  const stalled = schedule.injectDiskFaults(follower, rules, STALL_MS);
  append(world, LARGE, CREDIT_BYTES + schedule.below(CREDIT_BYTES / 8));
  await world.sleep(500);
  for (const each of SMALL) append(world, each, 100);
  world.result.check(
    "no-head-of-line-blocking",
    await waitFor(world, areInSync(SMALL), MAX_COMMIT_MS),
    () => `A large batch for node ${follower.id} blocks other partitions of node ${leader.id}`,
  );
  await stalled;
  await until(world, areInSync(ALL), "a large batch to be replicated");
  for (const { topic } of ALL) await admin.delete(topic);
}

/** Appends on the leader directly, because a client connection would only add to the run time. */
function append(world: ClusterWorld, topicPartition: PartitionRef, valueBytes: number): void {
  const node = world.partitionLeader(topicPartition);
  const leader = node && world.replica(node, topicPartition);
  if (!(leader instanceof LeaderPartition))
    throw new Error(`${topicPartition.topic} has no leader`);
  const records = [{ key: null, value: Buffer.alloc(valueBytes) }];
  const batch = buildBatch({ records, timestampMs: world.clock.wallMs });
  leader.append(batch, { requiredAcks: -1, origin: "client" });
}
