import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { must } from "../../../src/base/assert.ts";
import {
  type Cluster,
  type ClusterNode,
  type ClusterOptions,
  type Config,
  startCluster,
} from "../../../src/index.ts";
import { BROKER_DEFAULTS, START_TIMEOUT_MS } from "../../support/clusters.ts";

export const NODE_IDS: readonly number[] = [1, 2, 3];

/** Starts a cluster, by default of three nodes, that neither replicates nor fsyncs new topics. */
export function startQuorum(
  config: Config = {},
  nodes: ClusterOptions["nodes"] = 3,
): Promise<Cluster> {
  return startCluster({
    profile: "durable",
    nodes,
    timeoutMs: START_TIMEOUT_MS,
    config: {
      ...BROKER_DEFAULTS,
      "default.replication.factor": 1,
      "min.insync.replicas": 1,
      // The tests add and remove voters themselves.
      "controller.quorum.auto.join.enable": false,
      ...config,
    },
  });
}

/** Returns a value from the node's meta.properties. */
export async function metaPropertyOf(
  { dataDir }: ClusterNode,
  key: "cluster.id" | "directory.id",
): Promise<string> {
  const text = await readFile(join(dataDir, "meta.properties"), "utf8");
  return must(new RegExp(`^${key}=(.*)$`, "m").exec(text)?.[1], `meta.properties must have ${key}`);
}

/** Returns the configs that make a process a given node of the cluster, for one that the kit does not run. */
export async function identityOf(cluster: Cluster, node: ClusterNode) {
  return {
    "node.id": node.id,
    "process.roles": "broker,controller",
    "log.dirs": node.dataDir,
    listeners: `PLAINTEXT://${node.address},CONTROLLER://${node.controllerAddress}`,
    "controller.listener.names": "CONTROLLER",
    "controller.quorum.voters": cluster.nodes
      .map(({ id, controllerAddress }) => `${id}@${controllerAddress}`)
      .join(","),
    "holdfast.cluster.id": await metaPropertyOf(node, "cluster.id"),
  };
}
