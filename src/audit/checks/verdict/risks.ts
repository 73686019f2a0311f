// Finds the risks: the ways to lose records that the evidence shows, whether or not any were lost.
import { CONSOLE_CLIENT_ID } from "../../../intercept/call.ts";
import type { UnsafeTopic } from "../../../intercept/ledger/events.ts";
import type { AuditSource } from "../../../timeline/source.ts";
import {
  exposuresOf,
  findSkippablePartitions,
  findWeakAcks,
  usagesOf,
} from "../brokers/exposures.ts";
import type { Evidence } from "../evidence/evidence.ts";
import type { ProducerActivity } from "../evidence/producers.ts";
import type { ObservedTraffic } from "../processes/process-traffic.ts";
import { type CodedRisk, findFaultsWithoutHit } from "../results/risk.ts";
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
  const { traffics, topics } = evidence.source;
  const createdMs = Math.min(
    ...topics.flatMap((each) => (each.deletedMs === null ? each.createdMs : [])),
  );
  // A run's drivers and commands are not the application, and neither is the console.
  const isOfApplication = ({ clientId, topic }: ProducerActivity): boolean =>
    clientId !== CONSOLE_CLIENT_ID && (run?.traffic.topicsWithWeakAcks.has(topic) ?? true);
  const skippable = run?.hasInput === true ? [] : findSkippablePartitions(evidence);
  const uncounted = skippable
    .flatMap((each) => each.topics)
    .filter((topic) => !isCounted(evidence, topic));
  const earlyCommits = [
    ...(run?.earlyCommits ?? []),
    ...traffics.map((each) => ({ ...each, areSinksTopics: each.sinkTopic !== null })),
  ];
  return [
    ...findWeakAcks(evidence, isOfApplication),
    ...findUnsafeTopics(evidence),
    ...riskOfTopics("kafkajs-skips-partition", uncounted),
    // On a shared cluster, a fault that has ended before the audited topics were created is that of an earlier test.
    ...findFaultsWithoutHit(
      testFaults.filter(({ endMs = Infinity }) => named === undefined || endMs >= createdMs),
    ),
    ...findEarlyCommits(evidence, earlyCommits),
    ...(run?.servers ?? []),
  ];
}

/** Whether a traffic has counted the records of a topic, and no leader has changed under later writes. */
function isCounted({ source, producers, logs, cluster }: Evidence, topic: string): boolean {
  const timeMs = source.traffics.findLast((each) =>
    [each.topic, each.sinkTopic].includes(topic),
  )?.timeMs;
  if (timeMs === undefined) return false;
  return (
    producers.all().every((each) => each.topic !== topic || each.lastSendMs <= timeMs) ||
    logs.all.every((log) => log.topic !== topic || !cluster.hasLeaderChangedSince(log, timeMs))
  );
}

/** Returns the risks of the topics that a client has made unsafe, and that have got records in that state. */
function findUnsafeTopics(evidence: Evidence): CodedRisk[] {
  const { source, cluster, unsafeTopics, firstAcknowledgedOffsets } = evidence;
  // One broker allows nothing safer.
  if (source.brokerCount < 2) return [];
  const writtenIds = new Set(firstAcknowledgedOffsets.keys().map(({ topicId }) => topicId));
  const usages = Map.groupBy(usagesOf(evidence), ({ topicId }) => topicId);
  const exposed = unsafeTopics.filter(({ topic, risk, timeMs }) => {
    const { topicId = "" } =
      source.topics.find(
        ({ name, deletedMs }) => name === topic && timeMs < (deletedMs ?? Infinity),
      ) ?? {};
    // A feed has no usage, and a proxy may sample a config only after the writes.
    const own = cluster.isSampled ? undefined : usages.get(topicId);
    return (
      writtenIds.has(topicId) && (own === undefined || exposuresOf(evidence, risk, own).length > 0)
    );
  });
  return [...Map.groupBy(exposed, ({ risk }) => risk)].flatMap(([risk, same]) =>
    riskOfTopics(
      risk,
      same.map(({ topic }) => topic),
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
  code: UnsafeTopic["risk"] | "kafkajs-skips-partition",
  topics: readonly string[],
): CodedRisk[] {
  return topics.length === 0 ? [] : [{ code, subjects: [...new Set(topics)].sort() }];
}
