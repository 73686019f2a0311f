import { LocalNodes, type NodeOptions, type Overrides } from "../../../src/cluster/local-nodes.ts";
import { nodeOptionsOf } from "../../../src/cluster/node-config.ts";
import { freePorts } from "../../../src/cluster/ports.ts";
import { TEST_SETTINGS } from "../../support/broker-process.ts";
import { ownProcess } from "../../support/child-processes.ts";

/** What others need of a cluster, whatever its nodes run in. */
export type Cluster = Pick<
  LocalNodes,
  "ids" | "runningIds" | "bootstrap" | "portOf" | "dataDirectoryOf" | "start" | "kill9" | "close"
>;

/** Processes that end with their folder, at the latest; nothing is started. */
export function testNodes(options: readonly NodeOptions[]): LocalNodes {
  const nodes = new LocalNodes(options);
  nodes.onSpawn = ({ child }, dataDirectory) => ownProcess(child, dataDirectory);
  return nodes;
}

/** Of docs/reliability.md: A10. */
export const FLAGSHIP: Overrides = {
  "default.replication.factor": 3,
  "min.insync.replicas": 2,
  "offsets.topic.replication.factor": 3,
  // One group commits: fifty logs to recover at each start would take most of a round.
  "offsets.topic.num.partitions": 3,
  "log.flush.interval.messages": 1,
};

/** As `bin/cluster` has them, but with the system's page cache, no syncs asked for, and one copy of each partition. */
export async function threeNodes(folder: string, overrides: Overrides = {}): Promise<LocalNodes> {
  const ports = await freePorts(9);
  const options = nodeOptionsOf({
    nodeCount: 3,
    dataDirectory: folder,
    ports: [0, 3, 6].map((at) => [ports[at]!, ports[at + 1]!, ports[at + 2]!]),
    overrides: {
      ...TEST_SETTINGS,
      "holdfast.disk.page.cache": "os",
      "log.flush.interval.messages": 1_000_000_000,
      "default.replication.factor": 1,
      "offsets.topic.replication.factor": 1,
      "min.insync.replicas": 1,
      // Votes are taken and given by tests.
      "controller.quorum.auto.join.enable": "false",
      ...overrides,
    },
  });
  const nodes = testNodes(options);
  nodes.setBlockedLinks([]);
  return nodes;
}
