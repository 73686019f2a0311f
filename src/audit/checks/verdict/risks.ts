// Decides each risk and each of its waivers. A risk is a way to lose records that the evidence shows, whether or not any were lost.
import { CONSOLE_CLIENT_ID } from "../../../intercept/call.ts";
import type { UnsafeTopic } from "../../../intercept/ledger/events.ts";
import type { DependencyUse } from "../applications/dependency-use.ts";
import { type EarlyInputs, earlyInputsOf } from "../applications/early-inputs.ts";
import { findDroppedAtLimit } from "../brokers/delivery-limit.ts";
import {
  exposuresOf,
  findExpired,
  findSkippablePartitions,
  type Usage,
  usagesOf,
} from "../brokers/exposures.ts";
import type { Arrivals } from "../evidence/arrivals.ts";
import type { GroupProgress } from "../evidence/consumers.ts";
import type { Evidence } from "../evidence/evidence.ts";
import { hasAnyId } from "../evidence/id-histories.ts";
import type { Deliveries } from "../inputs/deliveries.ts";
import { generalFix } from "../findings/fix.ts";
import type { ObservedTraffic } from "../processes/process-traffic.ts";
import { aliasesOf, type CodedRisk, entriesOf, findFaultsWithoutHit } from "../results/risk.ts";
import type { AuditRequest, Verdict } from "../results/types.ts";
import type { CodedWarning } from "../results/warning.ts";

/** The part of a run's results on which its risks depend. */
export interface RunRisks {
  readonly traffic: Pick<ObservedTraffic, "topicsWithWeakAcks">;
  readonly deliveries: Pick<Deliveries, "source">;
  readonly arrivals: Arrivals | null;
  readonly dependencies: Pick<DependencyUse, "risks" | "coversServers">;
  /** Null without a sink. */
  readonly early: EarlyInputs | null;
}

interface Facts {
  readonly evidence: Evidence;
  readonly request: AuditRequest;
  readonly run: RunRisks | undefined;
  readonly usages: readonly Usage[];
  /** The early commits of the run and of each traffic. */
  readonly early: readonly EarlyInputs[];
}

/** The condition of a risk, and its waivers for one of its subjects. */
interface Rule {
  readonly find: (facts: Facts) => CodedRisk[];
  /** The evidence shows that no record is at risk. */
  readonly isRuledOut?: (subject: string, facts: Facts) => boolean;
  /** It is the user's choice, or not the application's, so it does not prevent a pass. */
  readonly isChosen?: (subject: string, facts: Facts) => boolean;
}

const RULES: Readonly<Record<CodedRisk["code"], Rule>> = {
  "acks-below-all": {
    find: ({ evidence, usages }) => exposuresOf(evidence, "acks-below-all", usages),
    // A run's drivers and commands are not the application, and neither is the console.
    isChosen: (topic, { evidence, usages, run }) =>
      run?.traffic.topicsWithWeakAcks.has(topic) === false ||
      exposuresOf(
        evidence,
        "acks-below-all",
        usages.filter((each) => each.topic === topic && each.clientId !== CONSOLE_CLIENT_ID),
      ).length === 0,
  },
  "single-replica": ruleOfTopic("single-replica", "min-isr-2"),
  "min-isr-1": ruleOfTopic("min-isr-1", "min-isr-2"),
  "unclean-election": ruleOfTopic("unclean-election", "no-unclean-election"),
  "expired-on-arrival": {
    find: ({ evidence, usages, run }) => findExpired(evidence, usages, run?.arrivals ?? null),
  },
  "kafkajs-skips-partition": {
    find: ({ evidence }) => findSkippablePartitions(evidence),
    // A run that knows the input would notice a record that never reached a broker.
    isRuledOut: (topic, { evidence, run }) =>
      (run?.deliveries.source ?? null) !== null || isCounted(evidence, topic),
  },
  "faults-without-hit": {
    // On a shared cluster, a fault that has ended before the audited topics were created is that of an earlier test.
    find({ evidence: { source }, request: { testFaults = [], topics } }) {
      const live = source.topics.filter(({ deletedMs }) => deletedMs === null);
      const createdMs = topics && Math.min(...live.map((each) => each.createdMs));
      return findFaultsWithoutHit(
        testFaults.filter(({ endMs = Infinity }) => endMs >= (createdMs ?? 0)),
      );
    },
  },
  "committed-without-output": {
    // Each traffic needs a kill of its own, because it may have another consumer than the last.
    find: ({ evidence, early }) =>
      early.flatMap(({ counts, survived }) =>
        [...counts]
          .filter(([topic]) => !survived.has(topic))
          .map(([topic, count]) => ({
            code: "committed-without-output",
            subjects: [topic],
            count,
            isQueue: progressOn(evidence, topic).some(({ records }) => records !== undefined),
          })),
      ),
    isRuledOut: (topic, { evidence, early }) =>
      early.every(({ counts, areSinksTopics }) => areSinksTopics || !counts.has(topic)) &&
      commitsOnlyInTransactions(evidence, topic),
  },
  "dropped-at-limit": {
    find: ({ evidence }) => findDroppedAtLimit(evidence),
    // A sink shows whether the records with its ids were processed.
    isRuledOut: (topic, { evidence, run }) =>
      (run?.arrivals ? hasAnyId(evidence, run.arrivals, topic) : false) ||
      evidence.source.traffics.some(
        (each) => (each.topics ?? [each.topic]).includes(topic) && each.sinkTopic !== topic,
      ),
  },
  "server-without-fault": {
    find: ({ run }) => run?.dependencies.risks ?? [],
    isChosen: (_, { run }) => run?.dependencies.coversServers !== true,
  },
};

/** Returns the risks that are left after their waivers and the option `allow`, and what a report says about the others. */
export function judgeRisks(evidence: Evidence, request: AuditRequest, run: RunRisks | undefined) {
  const ofTraffics = evidence.source.traffics.map((each) => earlyInputsOf(evidence, each));
  const early = run?.early ? [run.early, ...ofTraffics] : ofTraffics;
  const facts = { evidence, request, run, early, usages: usagesOf(evidence) };
  const { allow = [] } = request;
  const unmatched = new Set(allow);
  const allowed = new Set<string>();
  const warnings: CodedWarning[] = [];
  const risks = Object.values(RULES).flatMap(({ find, isRuledOut, isChosen }) =>
    find(facts).flatMap((found) => {
      const general = [found.code, ...aliasesOf(found)];
      for (const entry of [...general, ...entriesOf(found)]) unmatched.delete(entry);
      const seen = without(found, (subject) => isRuledOut?.(subject, facts) === true);
      if (seen !== null && "clientIds" in seen) warnings.push(seen);
      const open = seen && without(seen, (subject) => isChosen?.(subject, facts) === true);
      const isAllowed = (subject: string): boolean => {
        const entry = subject === "" ? found.code : `${found.code}:${subject}`;
        if ([entry, ...general].some((each) => allow.includes(each))) allowed.add(entry);
        return allowed.has(entry);
      };
      return (open && without(open, isAllowed)) ?? [];
    }),
  );
  // One call of the kit may share its options with others.
  if (run !== undefined)
    warnings.push(
      ...Array.from(unmatched, (entry) => ({ code: "unmatched-allow", entry }) as const),
    );
  const tested = Array.from(
    run?.early?.survived ?? [],
    (topic) => `committed-without-output:${topic}`,
  );
  return { risks, allowed: [...allowed], tested, warnings };
}

/** A risk in a report. `entries` are those of the option `allow` that concern it. */
interface ReportedRisk {
  readonly code?: string | undefined;
  readonly entries?: readonly string[] | undefined;
}

/** Whether a later step, or another trial of the same run, may still test a risk. */
export function canBeTested({ code }: ReportedRisk): boolean {
  return code === "committed-without-output";
}

/** Returns the risks that keep all trials of a run from passing. An error comes first, and a shard leaves a test to the merge. */
export function openRisksOf<Risk extends ReportedRisk>(
  whole: {
    verdict: Verdict;
    risks?: readonly Risk[] | undefined;
    tested?: readonly string[] | undefined;
  },
  { isShard }: { readonly isShard: boolean },
): Risk[] {
  const { verdict, risks = [], tested = [] } = whole;
  const isTested = ({ entries }: Risk) => entries?.every((each) => tested.includes(each)) === true;
  if (verdict === "failed") return [];
  return risks.filter((risk) => !canBeTested(risk) || !(isShard || isTested(risk)));
}

/** Removes the waived subjects from a risk, and returns null if none is left. A risk without any has the subject "". */
function without(risk: CodedRisk, isWaived: (subject: string) => boolean): CodedRisk | null {
  if (risk.subjects.length === 0) return isWaived("") ? null : risk;
  const subjects = risk.subjects.filter((subject) => !isWaived(subject));
  return subjects.length === 0 ? null : { ...risk, subjects };
}

/** Returns the rule for a config that makes a topic unsafe. It is the user's choice unless a client has set it. */
function ruleOfTopic(code: UnsafeTopic["risk"], change: Parameters<typeof generalFix>[0]): Rule {
  return {
    find(facts) {
      const exposed = exposuresOf(facts.evidence, code, facts.usages);
      const topics = [...exposed.flatMap((each) => each.subjects), ...madeUnsafe(code, facts)];
      const clientIds = exposed.flatMap((each) => each.clientIds);
      const subjects = [...new Set(topics)].sort();
      return topics.length === 0 ? [] : [{ code, subjects, clientIds, fix: generalFix(change) }];
    },
    isChosen: (topic, facts) => !madeUnsafe(code, facts).includes(topic),
  };
}

/** Returns the topics that a client has made unsafe, and that have got records in that state. */
function madeUnsafe(code: UnsafeTopic["risk"], { evidence, usages }: Facts): string[] {
  const { source, cluster, unsafeTopics, firstAcknowledgedOffsets } = evidence;
  // One broker allows nothing safer.
  if (source.brokerCount < 2) return [];
  return unsafeTopics.flatMap(({ topic, risk, timeMs }) => {
    if (risk !== code) return [];
    const { topicId = "" } =
      source.topics.find(
        ({ name, deletedMs }) => name === topic && timeMs < (deletedMs ?? Infinity),
      ) ?? {};
    // A feed has no usage, and a proxy may sample a config only after the writes.
    const own = cluster.isSampled ? [] : usages.filter((each) => each.topicId === topicId);
    const isExposed = own.length === 0 || exposuresOf(evidence, code, own).length > 0;
    const isWritten = firstAcknowledgedOffsets.keys().some((log) => log.topicId === topicId);
    return isExposed && isWritten ? topic : [];
  });
}

/** Whether a traffic has counted the records of a topic, and no leader has changed under later writes. */
function isCounted({ source, producers, logs, cluster }: Evidence, topic: string): boolean {
  const timeMs = source.traffics.findLast((each) =>
    (each.topics ?? [each.topic, each.sinkTopic]).includes(topic),
  )?.timeMs;
  if (timeMs === undefined) return false;
  return (
    producers.all().every((each) => each.topic !== topic || each.lastSendMs <= timeMs) ||
    logs.all.every((log) => log.topic !== topic || !cluster.hasLeaderChangedSince(log, timeMs))
  );
}

/** Whether the offsets of a topic take effect together with the application's output and its state. */
function commitsOnlyInTransactions(evidence: Evidence, topic: string) {
  const commits = progressOn(evidence, topic).flatMap((progress) => progress.commits);
  return commits.length > 0 && commits.every(({ transaction }) => transaction !== null);
}

function progressOn({ logs, consumers, transactions }: Evidence, topic: string): GroupProgress[] {
  return logs.all.flatMap((log) =>
    log.topic === topic ? consumers.progressOn(log, transactions) : [],
  );
}
