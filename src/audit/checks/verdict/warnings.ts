import { isFlushMsIgnored } from "../../../base/flush-config.ts";
import type { Evidence } from "../evidence/evidence.ts";
import type { ProducerActivity } from "../evidence/producers.ts";
import type { CodedWarning } from "../results/warning.ts";
import type { CheckResults } from "./doubts.ts";
import { findExposures, usagesOf } from "../brokers/exposures.ts";

/** Returns the warnings: first those about records that could not be checked, then those about risky configs and redeliveries. */
export function findWarnings(
  evidence: Evidence,
  { findings, arrivals, uncheckedGroups, topicsWithEqualPayloads }: CheckResults,
  ofRisks: readonly CodedWarning[],
): CodedWarning[] {
  const { source, traffic, logs, producers } = evidence;
  const topicsWhere = (applies: (producer: ProducerActivity) => boolean): string[] =>
    producers.all().flatMap((producer) => (applies(producer) ? producer.topic : []));
  const topicOf = ({ topicId }: ProducerActivity) =>
    source.topics.find((topic) => topic.topicId === topicId);
  const isTrimmed = ({ topicId, partitions }: ProducerActivity): boolean =>
    [...partitions].some((partition) => logs.of({ topicId, partition })?.isWhole() === false);
  const unchecked = [
    ["equal-records", arrivals === null ? topicsWithEqualPayloads : []],
    ["topic-deleted", topicsWhere((each) => typeof topicOf(each)?.deletedMs === "number")],
    ["records-removed", topicsWhere(isTrimmed)],
    ["configs-unreadable", topicsWhere((each) => topicOf(each)?.configs.length === 0)],
  ] as const;
  // A fault that has caused a finding has met the application's records, even if no request was in flight.
  const wasIdle =
    source.faults.length > 0 &&
    !source.faults.some((fault) => traffic.hasMet(fault)) &&
    findings.every(({ fault }) => fault === null);
  const areSinksUnique =
    arrivals?.areAllRead === true && arrivals.sinks.every(({ repeats }) => repeats.size === 0);
  return [
    ...(wasIdle ? [{ code: "idle-during-faults" } as const] : []),
    ...[...uncheckedGroups].sort().map((group) => ({ code: "commit-maybe-lost", group }) as const),
    ...unchecked
      .map(([code, topics]) => ({ code, topics: [...new Set(topics)].sort() }))
      .filter(({ topics }) => topics.length > 0),
    ...findIgnoredFlushMs(evidence),
    ...ofRisks,
    ...findExposures(evidence, areSinksUnique),
  ];
}

/** Returns a warning for each config under which the application has written, and whose `flush.ms` had no effect. */
function findIgnoredFlushMs(evidence: Evidence): CodedWarning[] {
  const ignored = usagesOf(evidence).flatMap(({ topic, configs }) =>
    configs.filter(isFlushMsIgnored).map((flush) => ({ topic, flush })),
  );
  const groups = Map.groupBy(ignored, ({ flush }) => `${flush.flushMessages}/${flush.flushMs}`);
  return [...groups.values()].map((group) => ({
    code: "flush-ms-ignored",
    topics: [...new Set(group.map(({ topic }) => topic))].sort(),
    flush: group[0].flush,
  }));
}
