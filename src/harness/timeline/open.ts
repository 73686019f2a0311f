import { copyFinalLogs, type LogCopies } from "./final-logs.ts";
import type { AuditJob } from "./job.ts";
import type { MetadataHistory } from "./metadata-history.ts";
import { copyProxiedLogs } from "./proxied-logs.ts";
import { LedgerReader } from "./reader.ts";
import type { AuditSource } from "./source.ts";
import { findUsedPartitions, TopicResolver } from "./used-partitions.ts";
import { readRunEvents } from "./writer.ts";

/** Copies the logs of a running cluster, and opens its ledger. Pass the result through `hideForeignRecords`. */
export async function openAuditSource(job: AuditJob): Promise<AuditSource> {
  if (job.target.kind !== "holdfast") return openProxiedSource(job);
  const copies = await copyFinalLogs(job);
  // Opened last, so that it has the Produce request of every copied record, and every topic config
  // under which a record was removed.
  const ledger = new LedgerReader(job.ledger);
  const metadata = ledger.metadata();
  const existing = new Set(
    metadata.topics.flatMap((each) => (each.deletedMs === null ? each.topicId : [])),
  );
  const logs = copies.logs.filter(({ topicId }) => existing.has(topicId));
  return sourceOf(job, ledger, metadata, { ...copies, logs }, () => ledger.events());
}

/** Opens the part of a cluster that clients have used through the proxy. Other topics are in no list. */
async function openProxiedSource(job: AuditJob): Promise<AuditSource> {
  const earlier = new LedgerReader(job.ledger);
  const sampled = earlier.metadata();
  const resolver = new TopicResolver(sampled.topics);
  const used = findUsedPartitions(earlier.events(), resolver);
  // On a cluster that the test owns, a deletion is the test's own, and a warning as it is on Holdfast.
  const deleted =
    job.target.kind === "kafka" ? sampled.topics.filter((each) => each.deletedMs !== null) : [];
  const wanted = used.filter(({ topicId }) => !deleted.some((each) => each.topicId === topicId));
  const copies = await copyProxiedLogs(job, wanted, sampled);
  const ledger = new LedgerReader(job.ledger);
  const { partitionStates, offsetsTopic } = ledger.metadata();
  const usedIds = new Set(used.map(({ topicId }) => topicId));
  const metadata = {
    topics: resolver.topics.filter(({ topicId }) => usedIds.has(topicId)),
    partitionStates: partitionStates.filter(({ topicId }) => usedIds.has(topicId)),
    offsetsTopic,
  };
  return sourceOf(job, ledger, metadata, copies, function* () {
    for (const event of ledger.events()) yield resolver.resolveEvent(event);
  });
}

function sourceOf(
  job: AuditJob,
  ledger: LedgerReader,
  { topics, partitionStates, offsetsTopic }: Omit<MetadataHistory, "currentStates">,
  copies: LogCopies,
  events: AuditSource["events"],
): AuditSource {
  return {
    target: job.target,
    startMs: job.startMs,
    endMs: job.ledger.endMs,
    profile: job.profile,
    nodeIds: job.nodeIds,
    faults: job.faults,
    topics,
    partitionStates,
    offsetsTopic,
    finalLogs: copies.logs,
    get incomplete() {
      return [...ledger.problems, ...copies.problems];
    },
    get hasMissingEvents() {
      return ledger.problems.length > 0;
    },
    events,
    runEvents: () => (job.runEventsPath === undefined ? [] : readRunEvents(job.runEventsPath)),
  };
}
