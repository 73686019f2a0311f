import type { Stall } from "../liveness/types.ts";
import type { AuditOptions } from "../types.ts";
import type { Arrivals } from "../evidence/arrivals.ts";
import { getOrCreate } from "../evidence/collections.ts";
import { commitPast, type GroupProgress } from "../evidence/consumers.ts";
import type { Evidence } from "../evidence/evidence.ts";
import type { Copy } from "../evidence/histories.ts";
import { journeysOf } from "../evidence/journeys.ts";
import type { LogIndex } from "../evidence/log-index.ts";
import type { CodedDoubt } from "../doubt.ts";
import { traitsOf } from "../../timeline/target-traits.ts";

// On an external target, clients that bypass the proxy can keep records from the application or from a sink. That
// is no finding, and no pass either.

/** The stalls that other clients do not explain, and a doubt for the rest. */
export interface Interference {
  readonly excusedIndexes: ReadonlySet<number>;
  readonly stalls: readonly Stall[];
  readonly doubts: readonly CodedDoubt[];
}

/** Finds the absent ids and the stalls that other clients may have caused. */
export function findInterference(
  evidence: Evidence,
  { stalls }: Pick<Interference, "stalls">,
  arrivals: Arrivals | null,
): Interference {
  const excusedIndexes = new Set<number>();
  if (!traitsOf(evidence.source.target).isShared) return { excusedIndexes, stalls, doubts: [] };
  const doubts = new Map<string, CodedDoubt>();
  const progress = new Map<LogIndex, GroupProgress[]>();
  const isExcused = (copy: Copy): boolean => {
    const { consumers, transactions } = evidence;
    const groups = getOrCreate(progress, copy.log, () =>
      consumers.progressOn(copy.log, transactions),
    );
    const doubt = doubtAbout(evidence, copy, groups);
    if (doubt !== null) doubts.set(JSON.stringify(doubt), doubt);
    return doubt !== null;
  };
  for (const [index, { copies }] of arrivals
    ? journeysOf(evidence, arrivals, arrivals.absent)
    : []) {
    if (copies.some(isExcused)) excusedIndexes.add(index);
  }
  const isStallExcused = ({ pending, topic }: Stall): boolean => {
    if (pending === "write") return false;
    if (arrivals !== null && arrivals.absent.length > 0)
      return excusedIndexes.size === arrivals.absent.length;
    return evidence.logs.all.some(
      (log) =>
        log.topic === topic && log.endOffset > 0 && isExcused({ log, offset: log.endOffset - 1 }),
    );
  };
  const unexcused = stalls.filter((stall) => !isStallExcused(stall));
  return {
    excusedIndexes,
    stalls: unexcused,
    doubts: [...doubts.values(), ...doubtForeignOutput(arrivals)],
  };
}

/** A deployed copy of the application, in another group, also gets the input and would cover up the ids that are lost. */
function doubtForeignOutput(arrivals: Arrivals | null): CodedDoubt[] {
  const count = arrivals?.foreignOnlyCount ?? 0;
  return count === 0 ? [] : [{ code: "foreign-output", count }];
}

function doubtAbout(
  { consumers }: Evidence,
  { log, offset }: Copy,
  groups: readonly GroupProgress[],
): CodedDoubt | null {
  const commits = groups.map((progress) => commitPast(progress, offset));
  if (commits.some((commit) => commit?.isForeign === false)) return null;
  const group = groups[commits.findIndex(Boolean)]?.group ?? consumers.groupWithoutAssignment(log);
  const { topic, partition } = log;
  if (group !== undefined) return { code: "foreign-consumer", topic, group };
  const blockedOffset = log.foreignOpenOffset();
  if (offset < blockedOffset) return null;
  return { code: "foreign-transaction", topic, partition, offset: blockedOffset };
}

/** Returns the topics from which the application has received only the records of other clients. */
export function topicsWithoutOwnRecords({ source, logs, consumers }: Evidence): string[] {
  if (!traitsOf(source.target).isShared) return [];
  const written = new Set(
    logs.all.filter((log) => log.recordCount() > 0).map(({ topic }) => topic),
  );
  const read = logs.all
    .filter((log) => consumers.readersOf(log).length > 0)
    .map(({ topic }) => topic);
  return [...new Set(read)].filter((topic) => !written.has(topic)).sort();
}

/** Returns a doubt if the consumers' checks were requested or are the only ones, and had no record to check. */
export function doubtForeignInput(
  evidence: Evidence,
  { failOn = [] }: AuditOptions,
  isEndToEnd: boolean,
): CodedDoubt[] {
  const hasNothingElse = !isEndToEnd && evidence.logs.all.every((log) => log.recordCount() === 0);
  const topics =
    hasNothingElse || failOn.includes("skipped") ? topicsWithoutOwnRecords(evidence) : [];
  return topics.length === 0 ? [] : [{ code: "foreign-input", topics }];
}
