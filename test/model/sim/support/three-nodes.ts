import { expect } from "vitest";
import type { Random } from "../../../../src/base/random.ts";
import { APIS } from "../../../../src/protocol/apis.ts";
import { InlineOffload } from "../../../../src/server/process/offload.ts";
import { ClusterClient } from "../../../../src/sim/clients/cluster-client.ts";
import type { Rule } from "../../../../src/sim/runtime/check-result.ts";
import { Trace } from "../../../../src/sim/runtime/trace.ts";
import { isInSync, until } from "../../../../src/sim/cluster/convergence.ts";
import { driveWorld } from "../../../../src/sim/cluster/drive.ts";
import { type ClusterPlan, DEFAULT_PLAN } from "../../../../src/sim/cluster/plan.ts";
import { TopicAdmin } from "../../../../src/sim/cluster/topic-admin.ts";
import { ClusterWorld, type PartitionRef } from "../../../../src/sim/cluster/world.ts";
import { formCluster } from "../../../sim/cluster/formation.ts";
import { planOf } from "../../../sim/workloads/data/plan.ts";
import { ReplicaChecks } from "../../../sim/workloads/data/replica-checks.ts";

/** The only partition of the cluster's only topic. */
export const PARTITION: PartitionRef = { topic: "orders", partitionIndex: 0 };

const UNCLEAN_ELECTION = 1;

/**
 * Creates an idle three-node cluster in which every node is a replica of `PARTITION`. `overrides`
 * replaces parts of that plan.
 */
export function threeNodes(random: Random, overrides: Partial<ClusterPlan> = {}): ClusterWorld {
  const drawn = planOf(random);
  // Allow unclean elections, so that any running replica soon becomes the leader.
  const config = { "min.insync.replicas": "2", "unclean.leader.election.enable": "true" };
  const plan = {
    ...drawn,
    nodes: DEFAULT_PLAN.nodes,
    config: { ...drawn.config, "holdfast.recovery.wait.ms": "1000" },
    topics: [{ name: PARTITION.topic, partitionCount: 1, replicationFactor: 3, config }],
    ...overrides,
  };
  const offload = new InlineOffload();
  return new ClusterWorld({ random, clientRandom: random, offload, trace: new Trace() }, plan);
}

/**
 * Starts the cluster, creates its topics, and runs the script in virtual time. Fails the test on
 * any finding; an assertion that fails inside the script counts as a finding.
 */
export async function runScript(
  world: ClusterWorld,
  random: Random,
  script: () => Promise<void>,
): Promise<void> {
  const { findings } = await driveWorld(world, random, async () => {
    await formCluster(world, random);
    await new TopicAdmin(world, "admin").createAll();
    await until(world, isInSync, "all replicas are in sync");
    await script();
  });
  expect(findings).toEqual([]);
}

/** Adds the replication checks of the `data` workload. Call it before the first write. */
export function checkReplicas(world: ClusterWorld): ReplicaChecks {
  const checks = new ReplicaChecks(world);
  world.observer = {
    afterEvent: (nodes) => checks.afterEvent(nodes),
    onApplied: (before, after) => checks.onApplied(before, after),
  };
  // Start watching the logs that are already open.
  checks.afterEvent(world.nodes);
  return checks;
}

/** Collects the findings of one rule, which would otherwise end the run. */
export function collectFindings({ result }: ClusterWorld, expected: Rule): readonly string[] {
  const details: string[] = [];
  const report = result.report.bind(result);
  result.report = (rule, detail) => {
    if (rule === expected) details.push(detail);
    else report(rule, detail);
  };
  return details;
}

/** Requests an unclean election for `PARTITION` through a broker, as an operator would. */
export async function electUnclean(world: ClusterWorld, brokerId: number): Promise<void> {
  const { topic, partitionIndex } = PARTITION;
  const client = new ClusterClient(world.clientWorld("operator"), "operator");
  await client.refresh([topic]);
  const topicPartitions = [{ topic, partitions: [partitionIndex] }];
  await client.request(await client.broker(brokerId), APIS.electLeaders, {
    version: 2,
    body: { electionType: UNCLEAN_ELECTION, topicPartitions, timeoutMs: 5_000 },
  });
  client.close();
}
