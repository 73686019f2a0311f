// One report of several trials: the parts of a run, the runs of an exploration, or the shards of either.
import { must } from "../../base/assert.ts";
import type { FaultCoverage } from "../checks/applications/coverage.ts";
import { type DependencyScope, withMissed } from "../checks/applications/dependency-use.ts";
import { distinctUses } from "../checks/evidence/clients.ts";
import { compareFindings } from "../checks/findings/findings.ts";
import { RISK_CODES } from "../checks/results/risk.ts";
import { ASSUMPTION_CODES, type AuditTotals } from "../checks/results/types.ts";
import { openRisksOf } from "../checks/verdict/risks.ts";
import { type Results, verdictOf } from "../checks/verdict/verdict.ts";
import { describeAssumption, KAFKA_PROFILE } from "./findings/assumptions.ts";
import type { RunReport, Shard } from "./model/reporter.ts";
import { formatList } from "./text/grammar.ts";
import type { Assumption, AuditReport, Doubt, Warning } from "./model/types.ts";
import { describeWarning } from "./findings/warnings.ts";

/** The warning of every call with more than one job. */
export const JOBS_WARNING =
  "Copies of the application ran side by side (--jobs), so any state that they share can cause or hide a loss. Give each its own files and database with {job}.";

/** The warnings that something has not happened. They hold for the whole only if every trial has them. */
const OF_ALL_TRIALS = new Set<Warning["code"]>([
  "idle-during-faults",
  "unmatched-known",
  "unmatched-allow",
]);

/** Returns the sum of at least one report. It has every finding and every doubt, so its verdict is the worst of theirs. */
export function combine(reports: readonly AuditReport[]): AuditReport {
  const first = must(reports[0], "there is a report to combine");
  // A trial that ends early knows less about its scope and its target.
  const { scope, target, profile } = reports.find(({ ok }) => ok) ?? first;
  const timelines = reports.map(({ timeline }) => timeline);
  return withVerdict({
    scope,
    doubts: distinct(
      reports.flatMap(({ doubts }) => doubts),
      ({ reason }) => reason,
    ),
    // The remedy names the subjects, while the reason may have a count.
    risks: distinct(
      reports.flatMap(({ risks = [] }) => risks),
      ({ remedy }) => remedy,
    ),
    allowed: namesIn(reports, "allowed"),
    tested: namesIn(reports, "tested"),
    coverage: combineCoverage(reports),
    dependencies: combineDependencies(reports.flatMap(({ dependencies }) => dependencies ?? [])),
    findings: reports.flatMap(({ findings }) => findings).sort(compareFindings),
    warnings: combineWarnings(reports),
    assumptions: combineAssumptions(reports.flatMap(({ assumptions }) => assumptions)),
    clients: distinctUses(reports.flatMap(({ clients = [] }) => clients)),
    target,
    profile,
    totals: reports.map(({ totals }) => totals).reduce(addTotals),
    timeline: {
      ...first.timeline,
      startMs: Math.min(...timelines.map(({ startMs }) => startMs)),
      endMs: Math.max(...timelines.map(({ endMs }) => endMs)),
      faults: timelines.flatMap(({ faults }) => faults),
      partitionChanges: [],
      acknowledged: [],
    },
  });
}

/** Gives a report the verdict that follows from its findings and doubts. */
export function withVerdict<T extends Results>(report: T): T & Pick<AuditReport, "verdict" | "ok"> {
  const verdict = verdictOf(report);
  return { ...report, verdict, ok: verdict === "passed" };
}

/** Returns the report of a trial as a part of a whole, whose other trials may test its risks or find a loss. */
export function withoutRisks<T extends AuditReport>(report: T): T {
  const doubts = report.doubts.filter(({ code }) => !RISK_CODES.some((each) => each === code));
  return withVerdict({ ...report, doubts });
}

/** Makes the open risks of a whole report its last doubts. */
export function withRisks<T extends AuditReport & Partial<Pick<RunReport, "run">>>(report: T): T {
  const whole = withoutRisks(report);
  const open = openRisksOf(whole, { isShard: (report.run?.shard?.count ?? 1) > 1 });
  return withVerdict({ ...whole, doubts: [...whole.doubts, ...open] });
}

/** Returns a doubt unless these shards, which all have the same count, make up the whole. */
export function doubtMissingShards(shards: readonly Shard[]): Doubt[] {
  const count = shards[0]?.count ?? 0;
  const missing = Array.from({ length: count }, (_, index) => index + 1)
    .filter((index) => !shards.some((shard) => shard.index === index))
    .map((index) => `${index}/${count}`);
  if (missing.length === 0) return [];
  return [
    {
      reason: `These shards are missing: ${formatList(missing)}.`,
      remedy: "Pass the directories of all shards to holdfast merge.",
    },
  ];
}

function distinct(doubts: readonly Doubt[], keyOf: (doubt: Doubt) => string): Doubt[] {
  return Array.from(Map.groupBy(doubts, keyOf).values(), ([first]) => first);
}

function combineCoverage(reports: readonly AuditReport[]): FaultCoverage | undefined {
  const all = reports.flatMap(({ coverage }) => coverage ?? []);
  if (all.length === 0) return undefined;
  const hit = namesIn(all, "hit");
  const missed = namesIn(all, "missed");
  const stoppedProcesses = namesIn(all, "stoppedProcesses");
  const sparedProcesses = namesIn(all, "sparedProcesses", stoppedProcesses);
  const isQuick = all.some(({ leftOutByQuick }) => leftOutByQuick !== undefined);
  return {
    hit,
    missed,
    untested: namesIn(all, "untested", [...hit, ...missed]),
    skipped: namesIn(all, "skipped"),
    ...(isQuick && { leftOutByQuick: namesIn(all, "leftOutByQuick") }),
    ...(stoppedProcesses.length > 0 && { stoppedProcesses }),
    ...(sparedProcesses.length > 0 && { sparedProcesses }),
  };
}

function combineDependencies(all: readonly DependencyScope[]): DependencyScope | undefined {
  if (all.length === 0) return undefined;
  const broken = namesIn(all, "broken");
  const spared = namesIn(all, "spared", broken);
  const unused = namesIn(all, "unused", [...broken, ...spared]);
  return withMissed(
    { broken, spared, unused, undescribed: namesIn(all, "undescribed") },
    all.flatMap(({ missed = [] }) => missed),
  );
}

/** The trials run the same application, so most of their warnings are the same. */
function combineWarnings(reports: readonly AuditReport[]): Warning[] {
  const groups = Map.groupBy(
    reports.flatMap(({ warnings }) => warnings),
    ({ code, message, topics, count }) => (count === undefined ? [message, topics].join() : code),
  );
  return [...groups.values()].flatMap((same) => {
    const [warning] = same;
    const names = { topics: namesIn(same, "topics"), clientIds: namesIn(same, "clientIds") };
    if (OF_ALL_TRIALS.has(warning.code) && same.length < reports.length) return [];
    const count = same.reduce((sum, each) => sum + (each.count ?? 0), 0);
    if (warning.code !== "redelivery") return warning.topics ? { ...warning, ...names } : warning;
    const fix = same.find((each) => each.fix !== undefined)?.fix ?? null;
    return describeWarning({ code: "redelivery", count, fix, subjects: names.topics, ...names });
  });
}

function combineAssumptions(all: readonly Assumption[]): Assumption[] {
  return ASSUMPTION_CODES.flatMap((code) => {
    const same = all.filter((each) => each.code === code);
    const topics = namesIn(same, "topics").sort();
    return same.length === 0 ? [] : describeAssumption({ code, topics }, KAFKA_PROFILE.runFlag);
  });
}

function addTotals(a: AuditTotals, b: AuditTotals): AuditTotals {
  const sumOf = (
    name:
      | "sent"
      | "acknowledged"
      | "stored"
      | "delivered"
      | "accepted"
      | "arrived"
      | "committedUnchecked",
  ): number => (a[name] ?? 0) + (b[name] ?? 0);
  const alternatives = Map.groupBy(
    [a, b].flatMap((each) => each.alternatives ?? []),
    ({ sink }) => sink,
  );
  return {
    ...a,
    clientIds: namesIn([a, b], "clientIds"),
    sent: sumOf("sent"),
    acknowledged: sumOf("acknowledged"),
    stored: a.stored === null || b.stored === null ? null : sumOf("stored"),
    delivered: sumOf("delivered"),
    ...((a.accepted ?? b.accepted) !== undefined && {
      accepted: sumOf("accepted"),
      arrived: sumOf("arrived"),
      committedUnchecked: sumOf("committedUnchecked") || undefined,
      alternatives: Array.from(alternatives, ([sink, same]) => ({
        sink,
        count: same.reduce((sum, { count }) => sum + count, 0),
      })),
      absent: addCounts(a.absent, b.absent),
      apart: addCounts(a.apart, b.apart),
    }),
  };
}

function addCounts<Key extends string>(
  a: Readonly<Record<Key, number>> | undefined,
  b: Readonly<Record<Key, number>> | undefined,
): Readonly<Record<Key, number>> | undefined {
  if (a === undefined || b === undefined) return a ?? b;
  const sums: Record<Key, number> = { ...a };
  for (const key in b) sums[key] += b[key];
  return sums;
}

/** Returns the union of one list of each owner. */
function namesIn<Key extends string>(
  owners: readonly Readonly<Partial<Record<NoInfer<Key>, readonly string[] | undefined>>>[],
  key: Key,
  except: readonly string[] = [],
): string[] {
  const names = owners.flatMap((owner): readonly string[] => owner[key] ?? []);
  return [...new Set(names)].filter((name) => !except.includes(name));
}
