// The operations that read the monitor's samples.
import { within } from "../../client/wait.ts";
import type { ConsoleInput, ConsoleOperations } from "../api/operations.ts";
import type {
  GroupSummary,
  Overview,
  Page,
  PageQuery,
  PartitionSummary,
  Rated,
  ReplicaOffsets,
  Sampled,
} from "../api/types.ts";
import { roleOf } from "../api/replica-role.ts";
import type { Attachment } from "./attachment.ts";
import { addressText } from "../../base/address.ts";
import { nullIfFailed } from "./kafka/errors.ts";
import { readReplicaOffsets } from "../../client/replica-offsets.ts";
import { readOfflineReason } from "./kafka/topics.ts";
import { MAX_EVENTS } from "./monitor/history.ts";
import type { Assessment } from "./monitor/assessment.ts";
import { partitionLagsOf, type SampledGroup } from "./monitor/lag.ts";
import { countProblems } from "./monitor/sample.ts";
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
    overview: async () => sampled(cluster, overviewOf(cluster, await cluster.assess())),
    transactions: async (query) => {
      const now = await cluster.assess();
      const all = now.sample.transactions.map((each) => ({
        isCurrent: now.confirms(each.coordinator),
        ...each,
      }));
      return sampled(cluster, pageOf(all, query, now.hasAllTransactions));
    },
    timeline: async () => {
      await monitor.latest();
      const faults = target.supervisor?.faultHistory.slice(-MAX_EVENTS) ?? [];
      return sampled(cluster, { nowMs: clock.wallMs(), faults, events: monitor.history.events });
    },
    ...topicViewsOf(cluster),
    ...groupViewsOf(cluster),
  } satisfies Partial<ConsoleOperations>;
}

function topicViewsOf(cluster: Attachment) {
  return {
    topics: async ({ search, includesInternal = false, ...query }) => {
      const now = await cluster.assess();
      const listed = [...now.sample.topics.values()]
        .filter(
          ({ summary }) =>
            (includesInternal || !summary.isInternal) && contains(summary.name, search),
        )
        .map(({ summary, partitions }) => {
          const isCurrent = partitions.every(now.isCurrent);
          return {
            ...summary,
            isCurrent,
            recordsPerSecond: isCurrent ? summary.recordsPerSecond : null,
          };
        });
      return sampled(cluster, pageOf(listed, query, now.outage === null));
    },
    partitions: async ({ topic, problem, ...query }) => {
      const found = topic === undefined ? null : await cluster.findTopic(topic);
      const { sample, outage, isCurrent } = await cluster.assess();
      const { partitions } = found ?? sample;
      const isComplete = outage === null && (problem === undefined || partitions.every(isCurrent));
      const page = pageOf(
        partitions.filter((each) => hasProblem(each, problem)),
        query,
        isComplete,
      );
      const items = page.items.map((each) => ({ isCurrent: isCurrent(each), ...each }));
      return sampled(cluster, { ...page, items });
    },
    partition: async ({ topic, partition }) => {
      const summary = await cluster.findPartition(topic, partition);
      const [offlineReason, ...offsets] = await Promise.all([
        offlineReasonOf(cluster, summary).catch(nullIfFailed),
        ...summary.replicas.map((nodeId) => replicaOffsetsOf(cluster, summary, nodeId)),
      ]);
      const { nodes, isCurrent } = await cluster.assess();
      const rated = { isCurrent: isCurrent(summary), ...summary };
      const logs = summary.replicas.map((nodeId, index) => ({
        nodeId,
        role: roleOf(rated, nodeId),
        state: nodes.find(({ id }) => id === nodeId)?.state ?? null,
        offsets: offsets[index] ?? null,
      }));
      return sampled(cluster, { logs, offlineReason, ...rated });
    },
  } satisfies Partial<ConsoleOperations>;
}

function groupViewsOf(cluster: Attachment) {
  const { monitor } = cluster;
  const findGroup = (id: string) =>
    cluster.find(
      `Group ${JSON.stringify(id)}`,
      ({ groups }) => groups.get(id),
      ({ hasAllGroups }) => hasAllGroups,
    );
  return {
    groups: async ({ search, topic, ...query }) => {
      const now = await cluster.assess();
      const listed = [...now.sample.groups.values()]
        .filter((group) => topic === undefined || readsTopic(group, topic))
        .filter(({ group }) => contains(group.groupId, search))
        .map((group) => groupSummaryOf(group, now));
      return sampled(cluster, pageOf(listed, query, now.hasAllGroups));
    },
    group: async ({ group: id }) => {
      const found = await findGroup(id);
      const { assignor, epochs, members } = found.group;
      const summary = groupSummaryOf(found, await cluster.assess());
      return sampled(cluster, {
        assignor,
        epochs,
        members,
        lagHistory: monitor.history.lagOf(id),
        ...summary,
      });
    },
    groupPartitions: async ({ group: id, ...query }) => {
      const found = await findGroup(id);
      const now = await cluster.assess();
      const lags = partitionLagsOf(found.group, now.sample.topics);
      const isComplete = groupSummaryOf(found, now).isCurrent && found.group.shareOffsets !== null;
      return sampled(cluster, pageOf(lags, query, isComplete));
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

function overviewOf({ monitor }: Attachment, now: Assessment): Overview {
  const { sample, nodes, quorum, outage } = now;
  const { clusterId, topics, partitions, groups, transactions } = sample;
  const topicCount = [...topics.values()].filter(({ summary }) => !summary.isInternal).length;
  return {
    clusterId,
    nodes,
    quorum,
    outage,
    topicCount: outage === null ? topicCount : null,
    partitionCount: outage === null ? partitions.length : null,
    problemCounts:
      outage === null && partitions.every(now.isCurrent) ? countProblems(partitions) : null,
    groupCount: now.hasAllGroups ? groups.size : null,
    openTransactionCount: now.hasAllTransactions ? transactions.length : null,
    throughput: monitor.history.throughput,
  };
}

function groupSummaryOf({ summary }: SampledGroup, { confirms }: Assessment): Rated<GroupSummary> {
  return { ...summary, isCurrent: summary.isCurrent && confirms(summary.coordinator) };
}

function readsTopic({ group, summary }: SampledGroup, topic: string): boolean {
  return group.type === "share"
    ? summary.topics.includes(topic)
    : group.committedOffsets.has(topic);
}

async function offlineReasonOf(
  cluster: Attachment,
  { topic, partition, leader }: PartitionSummary,
): Promise<string | null> {
  if (leader !== null) return null;
  const { send } = await cluster.anyBroker("read");
  return (await within(PATIENCE_MS, readOfflineReason(send, topic, partition))) ?? null;
}

async function replicaOffsetsOf(
  cluster: Attachment,
  { topic, partition }: PartitionSummary,
  nodeId: number,
): Promise<ReplicaOffsets | null> {
  const ids = [{ topic, partition }];
  const node = cluster.target.supervisor?.nodes.find(({ id }) => id === nodeId);
  if (node !== undefined) return (await node.replicas(ids, PATIENCE_MS))?.[0] ?? null;
  const send = cluster.senderTo(nodeId, "read");
  const reading = send && readReplicaOffsets(send, ids).catch(nullIfFailed);
  return (reading && (await within(PATIENCE_MS, reading)))?.[0] ?? null;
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
  isComplete: boolean,
): Page<T> {
  return { items: all.slice(skip, skip + limit), total: all.length, isComplete };
}
