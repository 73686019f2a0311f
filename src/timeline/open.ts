import { copyFinalLogs, type LogCopies } from "./final-logs.ts";
import type { AuditJob } from "./job.ts";
import { copyProxiedLogs } from "./proxied-logs.ts";
import { TimelineReader } from "./reader.ts";
import type { AuditSource, RecordedTopic } from "./source.ts";
import { findUsedPartitions, TopicResolver, type UsedPartition } from "./used-partitions.ts";
import { traitsOf } from "./target-traits.ts";

/** Copies the logs of a running cluster. Behind a proxy, those are the logs that clients have used. */
export async function copyLogs(job: AuditJob): Promise<LogCopies> {
  if (!traitsOf(job.target).isProxied) return copyFinalLogs(job);
  const timeline = new TimelineReader(job.timeline);
  const sampled = timeline.metadata();
  const { partitions, topics } = findUsed(timeline);
  const deleted = sampled.topics.filter((each) => each.deletedMs !== null);
  const wanted = partitions.filter(
    ({ topicId }) => !deleted.some((each) => each.topicId === topicId),
  );
  return { ...(await copyProxiedLogs(job, wanted, sampled)), topics };
}

/**
 * Joins a timeline, live or saved, with its final logs. `copies` is null if it ends before they were copied.
 *
 * Open the timeline after copying the logs, so that it has the Produce request of every copied record, and every
 * topic config under which a record was removed.
 */
export function sourceOf(timeline: TimelineReader, copies: LogCopies | null): AuditSource {
  const { target, profile, timeMs: startMs } = timeline.start;
  const { logs = [], problems = [] } = copies ?? {};
  const metadata = timeline.metadata();
  const { isProxied } = traitsOf(target);
  const topics = isProxied ? (copies?.topics ?? findUsed(timeline).topics) : metadata.topics;
  const topicsById = new Map(topics.map((topic) => [topic.topicId, topic]));
  const resolver = new TopicResolver(topics);
  return {
    target,
    startMs,
    endMs: timeline.endMs,
    profile,
    nodeIds: timeline.cluster.nodeIds,
    brokerCount: new Set(timeline.cluster.processes.map(({ nodeId }) => nodeId)).size,
    traffics: timeline.cluster.traffics,
    userConfigs: timeline.cluster.userConfigs,
    faults: timeline.cluster.faults,
    topics,
    partitionStates: metadata.partitionStates.filter(({ topicId }) => topicsById.has(topicId)),
    offsetsTopic: metadata.offsetsTopic,
    finalLogs: logs.filter((log) => isProxied || topicsById.get(log.topicId)?.deletedMs === null),
    hasOnlySomeTopics: isProxied,
    isCutShort: copies === null,
    hasMissingLogs: copies === null || problems.length > 0,
    get incomplete() {
      return [...timeline.problems, ...problems];
    },
    get hasMissingEvents() {
      return timeline.problems.length > 0;
    },
    *events() {
      for (const event of timeline.events()) yield isProxied ? resolver.resolveEvent(event) : event;
    },
    runEvents: () => timeline.runEvents(),
  };
}

/** Returns the part of a cluster that clients have used through the proxy. */
function findUsed(timeline: TimelineReader): {
  readonly partitions: readonly UsedPartition[];
  readonly topics: readonly RecordedTopic[];
} {
  const resolver = new TopicResolver(timeline.metadata().topics);
  const partitions = findUsedPartitions(timeline.events(), resolver);
  const ids = new Set(partitions.map(({ topicId }) => topicId));
  return { partitions, topics: resolver.topics.filter(({ topicId }) => ids.has(topicId)) };
}
