// Finds the risks: the ways to lose records that the evidence shows, whether or not any were lost.
import { CONSOLE_CLIENT_ID } from "../../../intercept/call.ts";
import type { AuditSource } from "../../../timeline/source.ts";
import { findSkippablePartitions, findWeakAcks } from "../brokers/exposures.ts";
import type { Evidence } from "../evidence/evidence.ts";
import type { ProducerActivity } from "../evidence/producers.ts";
import type { ObservedTraffic } from "../processes/process-traffic.ts";
import { type CodedRisk, findFaultsWithoutHit, type TestFault } from "../results/risk.ts";
import type { AuditRequest } from "../results/types.ts";

/** The part of a run's results on which its risks depend. */
export interface RunRisks {
  readonly traffic: Pick<ObservedTraffic, "topicsWithWeakAcks">;
  /** Whether the run knows the application's input, so that it would notice a record that never reached a broker. */
  readonly hasInput: boolean;
  readonly earlyCommits: readonly EarlyCommitCount[];
  readonly servers: readonly CodedRisk[];
}

/** The number of a topic's records that its groups have committed past while a sink, read afterwards, lacked them. */
export type EarlyCommitCount = Omit<AuditSource["traffics"][number], "sinkTopic" | "timeMs"> & {
  /** Whether the sinks are topics, which a transaction can include. */
  readonly areSinksTopics: boolean;
};

/** Returns all risks, whether or not the user allows them. */
export function findRisks(
  evidence: Evidence,
  { testFaults = [], topics: named }: AuditRequest,
  run: RunRisks | undefined,
): CodedRisk[] {
  const { traffics } = evidence.source;
  // A run's drivers and commands are not the application, and neither is the console.
  const isOfApplication = ({ clientId, topic }: ProducerActivity): boolean =>
    clientId !== CONSOLE_CLIENT_ID && (run?.traffic.topicsWithWeakAcks.has(topic) ?? true);
  const counted = new Set(traffics.flatMap(({ topic, sinkTopic }) => [topic, sinkTopic]));
  const uncounted = (run?.hasInput === true ? [] : findSkippablePartitions(evidence))
    .flatMap(({ topics }) => topics)
    .filter((topic) => !counted.has(topic));
  const earlyCommits = [
    ...(run?.earlyCommits ?? []),
    ...traffics.map((each) => ({ ...each, areSinksTopics: each.sinkTopic !== null })),
  ];
  return [
    ...findWeakAcks(evidence, isOfApplication),
    ...findUnsafeTopics(evidence),
    ...riskOfTopics("kafkajs-skips-partition", uncounted),
    ...findFaultsWithoutHit(
      testFaults.filter((fault) => named === undefined || concerns(fault, evidence.source)),
    ),
    ...findEarlyCommits(evidence, earlyCommits),
    ...(run?.servers ?? []),
  ];
}

/** Whether a fault may belong to the test that has the audited topics: it is no older than they are, and is not aimed elsewhere. */
function concerns({ rule, timeMs }: TestFault, { topics }: AuditSource): boolean {
  if (timeMs === undefined) return true;
  const current = topics.filter(
    ({ deletedMs, createdMs }) => deletedMs === null && createdMs <= timeMs,
  );
  if ("topic" in rule) return current.some(({ name }) => name === rule.topic);
  return current.length > 0 && !["group", "transactionalId", "clientId"].some((key) => key in rule);
}

/** Returns the risks of the topics that a client has made unsafe, and that have been written to. One broker allows nothing safer. */
function findUnsafeTopics({ source, unsafeTopics, firstAcknowledgedOffsets }: Evidence) {
  if (source.brokerCount < 2) return [];
  const written = new Set(firstAcknowledgedOffsets.keys().map(({ topic }) => topic));
  return (["single-replica", "min-isr-1"] as const).flatMap((code) =>
    riskOfTopics(
      code,
      unsafeTopics.flatMap(({ topic, risk }) => (risk === code && written.has(topic) ? topic : [])),
    ),
  );
}

function findEarlyCommits(evidence: Evidence, all: readonly EarlyCommitCount[]): CodedRisk[] {
  const unsafe = all.filter(
    ({ topic, earlyCommitCount, areSinksTopics }) =>
      earlyCommitCount > 0 && !(areSinksTopics && commitsOnlyInTransactions(evidence, topic)),
  );
  return Array.from(
    Map.groupBy(unsafe, ({ topic }) => topic),
    ([topic, counts]) => ({
      code: "committed-without-output",
      subjects: [topic],
      count: counts.reduce((sum, each) => sum + each.earlyCommitCount, 0),
    }),
  );
}

/** Whether the offsets of a topic take effect together with the application's output and its state. */
function commitsOnlyInTransactions({ logs, consumers, transactions }: Evidence, topic: string) {
  const commits = logs.all
    .flatMap((log) => (log.topic === topic ? consumers.progressOn(log, transactions) : []))
    .flatMap((progress) => progress.commits);
  return commits.length > 0 && commits.every(({ transaction }) => transaction !== null);
}

function riskOfTopics(
  code: "single-replica" | "min-isr-1" | "kafkajs-skips-partition",
  topics: readonly string[],
): CodedRisk[] {
  return topics.length === 0 ? [] : [{ code, subjects: [...new Set(topics)].sort() }];
}
