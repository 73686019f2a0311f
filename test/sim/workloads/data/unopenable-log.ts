import { type Random, randomBelow } from "../../../../src/base/random.ts";
import { LeaderPartition } from "../../../../src/replica/partition/leader-partition.ts";
import { partitionDirectoryName } from "../../../../src/storage/format/file-names.ts";
import { pick } from "../../../../src/sim/clients/cluster-client.ts";
import {
  CONVERGENCE_MS,
  isInSync,
  until,
  waitFor,
} from "../../../../src/sim/cluster/convergence.ts";
import type { ClusterNode } from "../../../../src/sim/cluster/node.ts";
import type { ClusterWorld, PartitionRef } from "../../../../src/sim/cluster/world.ts";
import type { FaultSchedule } from "../../cluster/faults.ts";

const MAX_SHUTDOWN_MS = 5_000;

/** Restarts a partition's leader or another node so that it cannot open that log for a while. */
export async function restartWithUnopenableLog(schedule: FaultSchedule): Promise<void> {
  const { world } = schedule;
  const partition = world.partitions[schedule.below(world.partitions.length)];
  if (partition === undefined) return;
  const node = (schedule.below(2) === 0 && world.partitionLeader(partition)) || schedule.anyNode();
  await stop(world, node, schedule.below(2) === 0);
  startWithUnopenableLog(world, node, partition);
  await world.sleep(1_000 + schedule.below(6_000));
  fixLog(world, node, schedule.below(4) > 0);
}

/**
 * Restarts the replicas of a healthy partition, one of them with a log that it cannot open, and
 * checks that another one serves the partition (invariant `sound-replica-leads`). The controller
 * must know of two copies of the committed records, or it has to wait for the unopenable one.
 */
export async function checkUnopenableLogIsBypassed(
  world: ClusterWorld,
  partition: PartitionRef,
  random: Random,
): Promise<void> {
  const nodes = (world.partition(partition)?.replicas ?? []).map((id) => world.node(id));
  const broken = pick(random, nodes);
  const others = nodes.filter((node) => node !== broken);
  // Stop it last, so that it has the best claim to the leadership.
  for (const node of [...others, broken]) await stop(world, node, randomBelow(random, 2) === 0);
  startWithUnopenableLog(world, broken, partition);
  for (const node of others) {
    await world.sleep(randomBelow(random, 2_000));
    world.start(node);
  }
  const isServed = (): boolean =>
    others.some((node) => {
      const isLeader =
        node.process?.isStarted === true && world.partitionLeader(partition) === node;
      return isLeader && world.replica(node, partition) instanceof LeaderPartition;
    });
  world.result.check(
    "sound-replica-leads",
    await waitFor(world, isServed, CONVERGENCE_MS),
    () =>
      `${partition.topic}-${partition.partitionIndex} has no working leader although only node ${broken.id} ` +
      `cannot open its log: ${JSON.stringify(world.partition(partition))}`,
  );
  fixLog(world, broken, true);
  await until(world, isInSync, "all replicas to be in sync after a log could not be opened");
}

/** Ends the fault. Without a restart, the broker takes up to 15 seconds to open the log again. */
function fixLog(world: ClusterWorld, node: ClusterNode, restarts: boolean): void {
  node.process?.faults.setRules([]);
  if (!restarts) return;
  node.kill();
  world.start(node);
}

async function stop(world: ClusterWorld, node: ClusterNode, isClean: boolean): Promise<void> {
  if (isClean) await Promise.race([node.stop(), world.sleep(MAX_SHUTDOWN_MS)]);
  node.kill();
}

function startWithUnopenableLog(
  world: ClusterWorld,
  node: ClusterNode,
  { topic, partitionIndex }: PartitionRef,
): void {
  const name = partitionDirectoryName(topic, partitionIndex);
  world.result.logEvent(`  node ${node.id} starts and cannot open ${name}`);
  world.start(node);
  const fault = { kind: "error", code: "EUCLEAN" } as const;
  // The journal replay tolerates errors of these two calls. Others would fail the log directory.
  node.process?.faults.setRules([
    { operations: ["size", "read"], path: `${name}/*.log`, times: Infinity, fault },
  ]);
}
