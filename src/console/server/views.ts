// The operations that read the monitor's samples.
import { within } from "../../client/wait.ts";
import type { ConsoleInput, ConsoleOperations } from "../api/operations.ts";
import type {
  NodeSummary,
  Overview,
  Page,
  PageQuery,
  PartitionSummary,
  ReplicaLog,
  Sampled,
} from "../api/types.ts";
import type { Attachment } from "./attachment.ts";
import { addressText } from "../../base/address.ts";
import { nullIfFailed } from "./kafka/errors.ts";
import { readReplicaOffsets } from "../../client/replica-offsets.ts";
import { readOfflineReason } from "./kafka/topics.ts";
import { MAX_EVENTS } from "./monitor/history.ts";
import { partitionLagsOf } from "./monitor/lag.ts";
import { countProblems, isMetadataStale, type Sample } from "./monitor/sample.ts";
import { PATIENCE_MS } from "./monitor/waits.ts";

const DEFAULT_PAGE_LIMIT = 100;

/** Implements the operations that succeed while the cluster is unreachable. */
export function viewsOf(cluster: Attachment) {
  const { monitor, target, clock } = cluster;
  return {
    session: () =>
      Promise.resolve({
        hasControlApi: target.supervisor !== undefined,
        bootstrapServers: bootstrapServersOf(cluster),
        ...(target.supervisor && { security: target.supervisor.currentInfo.security }),
      }),
    activeFaults: () =>
      Promise.resolve(
        target.supervisor?.activeFaults ?? { links: [], faults: [], states: [], scenarios: [] },
      ),
    overview: async () => sampled(cluster, overviewOf(cluster, await monitor.latest())),
    topics: async ({ search, includesInternal = false, ...query }) => {
      const all = [...(await monitor.latest()).topics.values()].map(({ summary }) => summary);
      const listed = all.filter(({ isInternal }) => includesInternal || !isInternal);
      return sampled(
        cluster,
        pageOf(
          listed.filter(({ name }) => contains(name, search)),
          query,
        ),
      );
    },
    partitions: async ({ topic, problem, ...query }) => {
      const { partitions } = await (topic === undefined
        ? monitor.latest()
        : cluster.findTopic(topic));
      return sampled(
        cluster,
        pageOf(
          partitions.filter((each) => hasProblem(each, problem)),
          query,
        ),
      );
    },
    partition: async ({ topic, partition }) => {
      const summary = await cluster.findPartition(topic, partition);
      const [offlineReason, ...logs] = await Promise.all([
        offlineReasonOf(cluster, summary).catch(nullIfFailed),
        ...summary.replicas.map((nodeId) => replicaLogOf(cluster, summary, nodeId)),
      ]);
      return sampled(cluster, { logs, offlineReason, ...summary });
    },
    transactions: async (query) =>
      sampled(cluster, pageOf((await monitor.latest()).transactions, query)),
    timeline: async () => {
      await monitor.latest();
      const faults = target.supervisor?.faultHistory.slice(-MAX_EVENTS) ?? [];
      return sampled(cluster, { nowMs: clock.wallMs(), faults, events: monitor.history.events });
    },
    ...groupViewsOf(cluster),
  } satisfies Partial<ConsoleOperations>;
}

function groupViewsOf(cluster: Attachment) {
  const { monitor } = cluster;
  const findGroup = (id: string) =>
    cluster.find(`Group ${JSON.stringify(id)}`, ({ groups }) => groups.get(id));
  return {
    groups: async ({ search, topic, ...query }) => {
      const listed = [...(await monitor.latest()).groups.values()]
        .filter(({ group }) => topic === undefined || group.committedOffsets.has(topic))
        .map(({ summary }) => summary);
      return sampled(
        cluster,
        pageOf(
          listed.filter(({ groupId }) => contains(groupId, search)),
          query,
        ),
      );
    },
    group: async ({ group: id }) => {
      const { group, summary } = await findGroup(id);
      const { assignor, epochs, members } = group;
      return sampled(cluster, {
        assignor,
        epochs,
        members,
        lagHistory: monitor.history.lagOf(id),
        ...summary,
      });
    },
    groupPartitions: async ({ group: id, ...query }) => {
      const { group } = await findGroup(id);
      return sampled(
        cluster,
        pageOf(partitionLagsOf(group, (await monitor.latest()).topics), query),
      );
    },
  } satisfies Partial<ConsoleOperations>;
}

function sampled<T>({ monitor }: Attachment, view: T): Sampled<T> {
  return { connection: monitor.connection, ...view };
}

/** For a test cluster, these are the addresses that its clients use, which may not be the console's. */
function bootstrapServersOf({ target }: Attachment): readonly string[] {
  const advertised = target.supervisor?.nodes.flatMap(({ info }) => info.advertisedAddress ?? []);
  return advertised ?? target.bootstrapServers.map(addressText);
}

function overviewOf(cluster: Attachment, sample: Sample): Overview {
  const { clusterId, topics, partitions, groups, transactions } = sample;
  const isConnected = cluster.monitor.connection.problem === null;
  const nodes = nodesOf(cluster, sample).map((node) => ({
    ...node,
    isOnline: node.isOnline && isConnected,
  }));
  const quorum = isConnected ? sample.quorum : null;
  return {
    clusterId,
    nodes,
    quorum,
    topicCount: [...topics.values()].filter(({ summary }) => !summary.isInternal).length,
    partitionCount: partitions.length,
    problemCounts:
      isConnected && !isMetadataStale(quorum, nodes) ? countProblems(partitions) : null,
    groupCount: groups.size,
    openTransactionCount: transactions.length,
    throughput: cluster.monitor.history.throughput,
  };
}

/** The supervisor of a test cluster knows all nodes, and knows at once when one stops running. */
function nodesOf({ target }: Attachment, { nodes }: Sample): NodeSummary[] {
  if (target.supervisor === undefined) return nodes.map((node) => ({ state: null, ...node }));
  return target.supervisor.nodes
    .map(({ info: { id, roles, state, advertisedAddress }, config }) => {
      const {
        isOnline = false,
        leaderCount = 0,
        replicaCount = 0,
      } = nodes.find((node) => node.id === id) ?? {};
      return {
        id,
        roles,
        address: advertisedAddress,
        rack: config["broker.rack"],
        isOnline: isOnline && state === "running",
        state,
        leaderCount,
        replicaCount,
      };
    })
    .sort((a, b) => a.id - b.id);
}

async function offlineReasonOf(
  cluster: Attachment,
  { topic, partition, leader }: PartitionSummary,
): Promise<string | null> {
  if (leader !== null) return null;
  const { send } = await cluster.anyBroker("read");
  return (await within(PATIENCE_MS, readOfflineReason(send, topic, partition))) ?? null;
}

async function replicaLogOf(
  cluster: Attachment,
  { topic, partition, leader, isr }: PartitionSummary,
  nodeId: number,
): Promise<ReplicaLog> {
  const followerRole = isr.includes(nodeId) ? "in-sync" : "out-of-sync";
  const role = nodeId === leader ? "leader" : followerRole;
  const ids = [{ topic, partition }];
  const node = cluster.target.supervisor?.nodes.find(({ id }) => id === nodeId);
  if (node !== undefined) {
    const offsets = await node.replicas(ids, PATIENCE_MS);
    return { nodeId, role, state: node.state, offsets: offsets?.[0] ?? null };
  }
  const send = cluster.senderTo(nodeId, "read");
  const reading = send && readReplicaOffsets(send, ids).catch(nullIfFailed);
  const offsets = reading && (await within(PATIENCE_MS, reading));
  return { nodeId, role, state: null, offsets: offsets?.[0] ?? null };
}

function hasProblem(
  { problems }: PartitionSummary,
  problem: ConsoleInput<"partitions">["problem"],
): boolean {
  if (problem === undefined) return true;
  return problem === "any" ? problems.length > 0 : problems.includes(problem);
}

function contains(name: string, search = ""): boolean {
  return name.toLowerCase().includes(search.toLowerCase());
}

function pageOf<T>(
  all: readonly T[],
  { skip = 0, limit = DEFAULT_PAGE_LIMIT }: PageQuery,
): Page<T> {
  return { items: all.slice(skip, skip + limit), total: all.length };
}
