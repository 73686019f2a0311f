import { loadCodec } from "../protocol/records/compression.ts";
import type { AuditSource } from "./source/source.ts";
import { findAbandoned } from "./checks/abandoned.ts";
import { findAbortedReads } from "./checks/aborted-read.ts";
import { findCaveats, listBlindSpots } from "./checks/caveats.ts";
import { findDuplicated } from "./checks/duplicated.ts";
import { Evidence } from "./evidence/evidence.ts";
import { Findings } from "./checks/findings.ts";
import { findHangingTransactions } from "./checks/hanging-transaction.ts";
import { readHistories } from "./evidence/histories.ts";
import { findLost } from "./checks/lost.ts";
import { passedOffsetsOf } from "./checks/passed-offsets.ts";
import { findReadThenLost } from "./checks/read-then-lost.ts";
import { findReordered } from "./checks/reordered.ts";
import { sortHistories } from "./evidence/retries.ts";
import { findRisks } from "./checks/risks.ts";
import { findSkipped } from "./checks/skipped.ts";
import type { AuditOptions, AuditReport, Timeline } from "./api/types.ts";
import { findUnprocessed, ProcessedOffsets } from "./checks/unprocessed.ts";

/**
 * Compares what the brokers saw with what their logs hold in the end. It blocks the event loop while
 * it reads. `suspectsPerPass` trades memory for passes over the ledger; see README.md.
 */
export async function auditCluster(
  source: AuditSource,
  options: AuditOptions = {},
  suspectsPerPass?: number,
): Promise<AuditReport> {
  await loadCodec("zstd");
  const evidence = new Evidence(source);
  const collected = new Findings();
  const topicsWithEqualPayloads = auditProducers(evidence, collected, suspectsPerPass);
  const processed =
    options.processed === undefined ? null : new ProcessedOffsets(options.processed);
  const uncheckedGroups = auditConsumers(evidence, processed, collected);
  const findings = collected.finish(options.failOn ?? []);
  const incomplete = [...source.incomplete];
  return {
    ok: incomplete.length === 0 && findings.every(({ severity }) => severity !== "error"),
    incomplete,
    findings,
    risks: findRisks(evidence),
    caveats: [
      ...findCaveats(evidence, topicsWithEqualPayloads, uncheckedGroups),
      ...(processed?.caveats() ?? []),
    ],
    blindSpots: listBlindSpots(evidence, options),
    profile: source.profile,
    totals: {
      clientIds: [...evidence.clientIds].sort(),
      sent: evidence.producers.sentCount,
      acknowledged: evidence.producers.acknowledgedCount,
      stored: evidence.logs.all.reduce((count, log) => count + log.recordCount(), 0),
      delivered: evidence.consumers.deliveredCount,
    },
    timeline: timelineOf(evidence),
  };
}

/** Adds the findings about sent records. Returns the topics in which equal payloads limit them. */
function auditProducers(
  evidence: Evidence,
  findings: Findings,
  suspectsPerPass?: number,
): Set<string> {
  const { identities, uniqueCounts } = evidence.suspects.finish(evidence.logs.all);
  const topicsWithEqualPayloads = new Set<string>();
  for (const pass of readHistories(evidence, identities, suspectsPerPass)) {
    const histories = sortHistories(evidence, pass, uniqueCounts);
    findLost(evidence, histories, findings);
    findAbandoned(evidence, histories.single, findings);
    findDuplicated(evidence, histories.single, findings);
    findReordered(evidence, histories.single, pass.neighbors, findings);
    for (const { topic } of histories.repeated) topicsWithEqualPayloads.add(topic);
  }
  return topicsWithEqualPayloads;
}

/** Adds the findings about consumers. Returns the groups whose last commit may have been lost. */
function auditConsumers(
  evidence: Evidence,
  processed: ProcessedOffsets | null,
  findings: Findings,
): Set<string> {
  const uncheckedGroups = new Set<string>();
  for (const log of evidence.logs.all) {
    findReadThenLost(evidence, log, findings);
    findAbortedReads(evidence, log, findings);
    findHangingTransactions(evidence, log, findings);
    for (const progress of evidence.consumers.progressOn(log, evidence.transactions)) {
      const passed = passedOffsetsOf(evidence, progress);
      if (passed === null) {
        uncheckedGroups.add(progress.group);
        continue;
      }
      findSkipped(evidence, progress, passed, findings);
      if (processed !== null) findUnprocessed(evidence, progress, passed, processed, findings);
    }
  }
  return uncheckedGroups;
}

function timelineOf({ producers, consumers, logs, traffic }: Evidence): Timeline {
  const produced = producers
    .all()
    .flatMap(({ topicId, partitions }) => [...partitions].map((index) => `${topicId}/${index}`));
  const fetched = logs.all
    .filter((log) => consumers.readersOf(log).length > 0)
    .map(({ topicId, partition }) => `${topicId}/${partition}`);
  const used = new Set([...produced, ...fetched]);
  return traffic.timeline((topicId, partition) => used.has(`${topicId}/${partition}`));
}
