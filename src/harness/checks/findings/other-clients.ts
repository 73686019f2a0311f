import type { Observations, Stall } from "../../timeline/observations.ts";
import type { AuditOptions, Doubt } from "../types.ts";
import type { Arrivals } from "../evidence/arrivals.ts";
import { getOrCreate } from "../evidence/collections.ts";
import { commitPast, type GroupProgress } from "../evidence/consumers.ts";
import type { Evidence } from "../evidence/evidence.ts";
import type { Copy } from "../evidence/histories.ts";
import { journeysOf } from "../evidence/journeys.ts";
import type { LogIndex } from "../evidence/log-index.ts";
import { list, quote, records } from "./text.ts";

// On an external target, clients that bypass the proxy can keep records from the application or from a sink. That
// is no finding, and no pass either.

/** The part of a run's observations that other clients do not explain, and a doubt for the rest. */
export interface Interference {
  readonly excusedIndexes: ReadonlySet<number>;
  readonly stalls: readonly Stall[];
  readonly doubts: readonly Doubt[];
}

/** Finds the absent ids and the stalls that other clients may have caused. */
export function findInterference(
  evidence: Evidence,
  { stalls }: Observations,
  arrivals: Arrivals | null,
): Interference {
  const excusedIndexes = new Set<number>();
  if (evidence.source.target.kind !== "external") return { excusedIndexes, stalls, doubts: [] };
  const doubts = new Map<string, Doubt>();
  const progress = new Map<LogIndex, GroupProgress[]>();
  const isExcused = (copy: Copy): boolean => {
    const { consumers, transactions } = evidence;
    const groups = getOrCreate(progress, copy.log, () =>
      consumers.progressOn(copy.log, transactions),
    );
    const doubt = doubtAbout(evidence, copy, groups);
    if (doubt !== null) doubts.set(doubt.reason, doubt);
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
function doubtForeignOutput(arrivals: Arrivals | null): Doubt[] {
  const count = arrivals?.foreignOnlyCount ?? 0;
  if (count === 0) return [];
  return [
    {
      reason: `${records(count, "accepted")} arrived only through a client that does not use the proxy, such as a deployed copy of the application.`,
      remedy: "Stop that client, or give the application an output topic of its own.",
    },
  ];
}

function doubtAbout(
  { consumers }: Evidence,
  { log, offset }: Copy,
  groups: readonly GroupProgress[],
): Doubt | null {
  const commits = groups.map((progress) => commitPast(progress, offset));
  if (commits.some((commit) => commit?.isForeign === false)) return null;
  const group = groups[commits.findIndex(Boolean)]?.group ?? consumers.groupWithoutAssignment(log);
  if (group !== undefined) {
    return {
      reason: `Records of ${log.topic} could not be checked: group ${quote(group)} seems to have members that do not use the proxy, which may have received them.`,
      remedy: "Stop the group's other members, or give the application a group id of its own.",
    };
  }
  const blockedOffset = log.foreignOpenOffset();
  if (offset < blockedOffset) return null;
  return {
    reason: `Records of ${log.topic}-${log.partition} could not be checked: another client's open transaction hides them from read_committed consumers, from offset ${blockedOffset} on.`,
    remedy:
      "Wait until that transaction has ended and run again, or use a topic of the application's own.",
  };
}

/** Returns the topics from which the application has received only the records of other clients. */
export function topicsWithoutOwnRecords({ source, logs, consumers }: Evidence): string[] {
  if (source.target.kind !== "external") return [];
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
): Doubt[] {
  const hasNothingElse = !isEndToEnd && evidence.logs.all.every((log) => log.recordCount() === 0);
  const topics =
    hasNothingElse || failOn.includes("skipped") ? topicsWithoutOwnRecords(evidence) : [];
  if (topics.length === 0) return [];
  return [
    {
      reason: `The check for skipped records could not be made in ${list(topics)}: only records that were written through the proxy are checked, and there are none.`,
      remedy: "Supply input with --feed topic:NAME, and say with --expect where it must arrive.",
    },
  ];
}
