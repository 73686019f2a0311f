import { ClusterError, startCluster } from "../../../src/index.ts";
import { START_TIMEOUT_MS } from "../../support/clusters.ts";
import type { TopicReport } from "../kill/audit.ts";
import {
  type ClusterKillReport,
  type Gap,
  killClusterRounds,
  type Round,
  type Victim,
} from "../kill/cluster-rounds.ts";
import { serversOf } from "../kill/servers.ts";
import { withKeptFolder } from "./kept-folder.ts";
import type { Results } from "./results.ts";

/** How nodes crash: "kill" preserves the page cache, and "power" preserves only fsynced data. */
export type CrashKind = "kill" | "power";

/**
 * Rounds per cluster. After each batch the logs are checked and a new cluster starts, which bounds
 * disk and memory use.
 */
const BATCH_ROUNDS = 25;
const VICTIMS: readonly Victim[] = ["leader", "all", "follower", "two", "controller"];
const LOAD = { ackedPerRound: 1_000, recordsPerSecond: 1_000 };

interface Trial {
  readonly wanted: number;
  readonly partitionCount: number;
  readonly stop: AbortSignal;
}

export interface RoundBatch {
  readonly rounds: number;
  readonly acked: number;
  /** Acked records by topic; each client library has its own topic. */
  readonly ackedByTopic: Readonly<Record<string, number>>;
  readonly lost: number;
  readonly duplicated: number;
  readonly refusedStarts: number;
  readonly divergentReplicas: number;
  readonly commits: number;
  readonly wrongCommits: number;
  /** The longest delay between an ack and the fault that it triggered. */
  readonly ackAgeMs: number;
  /** For each round, grouped by target: the longest interval without an ack. */
  readonly gapsMs: Readonly<Record<string, readonly number[]>>;
  /** Descriptions of broken guarantees. */
  readonly violations: readonly string[];
  /** The folder with the nodes' data and logs, kept if there were violations. */
  readonly folder?: string;
}

const COUNTS = [
  ...(["rounds", "acked", "lost", "duplicated", "refusedStarts", "divergentReplicas"] as const),
  ...(["commits", "wrongCommits"] as const),
] as const;

export type RoundSummary = Readonly<Record<(typeof COUNTS)[number], number>> & {
  readonly ackAgeMs: number;
  readonly violations: number;
  readonly gapsMs: Readonly<Record<string, { readonly median: number; readonly max: number }>>;
};

export function summaryOfRounds(batches: readonly RoundBatch[]): RoundSummary {
  const sums = COUNTS.map((name) => [name, batches.reduce((sum, each) => sum + each[name], 0)]);
  const victims = [...new Set(batches.flatMap(({ gapsMs }) => Object.keys(gapsMs)))];
  const gapsMs = victims.map((victim) => {
    const sorted = batches.flatMap((each) => each.gapsMs[victim] ?? []).sort((a, b) => a - b);
    return [victim, { median: sorted[sorted.length >> 1], max: sorted.at(-1) }];
  });
  return {
    ...(Object.fromEntries(sums) as Record<(typeof COUNTS)[number], number>),
    ackAgeMs: Math.max(0, ...batches.map(({ ackAgeMs }) => ackAgeMs)),
    violations: batches.reduce((sum, { violations }) => sum + violations.length, 0),
    gapsMs: Object.fromEntries(gapsMs) as RoundSummary["gapsMs"],
  };
}

/**
 * Runs batches until the results hold `wanted` rounds or `stop` is aborted. An interrupted batch is
 * still checked.
 */
export async function runRounds(
  results: Results<RoundBatch, RoundSummary>,
  crashKind: CrashKind,
  trial: Trial,
): Promise<void> {
  const { wanted, stop } = trial;
  for (;;) {
    const { rounds } = results.summary;
    if (rounds >= wanted || stop.aborted) return;
    const batch = await runBatch(crashKind, rounds, Math.min(BATCH_ROUNDS, wanted - rounds), trial);
    if (batch.rounds === 0 && batch.violations.length === 0) return;
    results.add(batch);
    console.log(textOf(crashKind, batch));
    // Stop if the cluster could not complete a single round; retrying would loop forever.
    if (batch.rounds === 0) return;
  }
}

async function runBatch(
  crashKind: CrashKind,
  first: number,
  count: number,
  { partitionCount, stop }: Trial,
): Promise<RoundBatch> {
  function* rounds(): Iterable<Round> {
    for (let done = first; done < first + count && !stop.aborted; done += 1) {
      yield { victim: VICTIMS[done % VICTIMS.length] ?? "leader" };
    }
  }
  let done = first;
  const onRound = ({ victim, ms }: Gap): void => {
    done += 1;
    console.log(`${crashKind} ${done}: ${victim}, ${Math.round(ms)} ms without an ack`);
  };
  return await withKeptFolder(async (folder) => {
    await using cluster = await startCluster({
      profile: "durable",
      dataDir: folder,
      config: { "holdfast.disk.page.cache": crashKind === "kill" ? "os" : "file" },
      timeoutMs: START_TIMEOUT_MS,
    });
    const nodes = serversOf(cluster, crashKind === "kill" ? "kill" : "powerOff");
    // The rounds restart only the nodes that they kill, so a node that crashed stays down.
    const crashes = () =>
      cluster.nodes
        .filter(({ state }) => state === "crashed")
        .map(({ id }) => `node ${id} exited unexpectedly`);
    try {
      const report = await killClusterRounds(nodes, {
        ...LOAD,
        partitionCount,
        rounds: rounds(),
        onRound,
      });
      return batchOf(report, crashes());
    } catch (error) {
      const refusedStarts = error instanceof ClusterError && error.code === "START_FAILED" ? 1 : 0;
      const violations = [...crashes(), error instanceof Error ? error.message : String(error)];
      return { ...NOTHING, rounds: done - first, refusedStarts, violations };
    }
  });
}

const NOTHING: RoundBatch = {
  rounds: 0,
  acked: 0,
  lost: 0,
  duplicated: 0,
  refusedStarts: 0,
  divergentReplicas: 0,
  ackedByTopic: {},
  commits: 0,
  wrongCommits: 0,
  ackAgeMs: 0,
  gapsMs: {},
  violations: [],
};

function batchOf(report: ClusterKillReport, crashes: readonly string[]): RoundBatch {
  const topics = [...report.topics.values()];
  const sum = (countOf: (topic: TopicReport) => number): number =>
    topics.reduce((total, topic) => total + countOf(topic), 0);
  const gapsMs: Record<string, number[]> = {};
  for (const { victim, ms } of report.gapsMs) (gapsMs[victim] ??= []).push(Math.round(ms));
  return {
    rounds: report.rounds,
    acked: sum(({ acked }) => acked),
    ackedByTopic: Object.fromEntries(
      [...report.topics].map(([topic, { acked }]) => [topic, acked]),
    ),
    lost: sum(({ lost }) => lost.length),
    duplicated: sum(({ duplicated }) => duplicated.length),
    refusedStarts: 0,
    divergentReplicas: report.divergent.length,
    commits: report.commits.acked,
    wrongCommits: report.commits.wrong.length,
    ackAgeMs: Math.round(report.ackAgeMs),
    gapsMs,
    violations: [...crashes, ...violationsOf(report)],
  };
}

function violationsOf(report: ClusterKillReport): readonly string[] {
  const { topics, failed, crashedProducers, commits, wrongHistory, divergent } = report;
  const wrong = [...topics].flatMap(([topic, { lost, duplicated }]) => [
    ...(lost.length > 0 ? [`${topic}: lost ${some(lost)}`] : []),
    ...(duplicated.length > 0 ? [`${topic}: duplicated ${some(duplicated)}`] : []),
  ]);
  if (failed > 0) wrong.push(`producers failed to deliver ${failed} records`);
  if (crashedProducers > 0) wrong.push("a producer crashed");
  wrong.push(...wrongHistory.slice(0, 10));
  return [...wrong, ...commits.wrong, ...divergent.map((each) => `replicas differ: ${each}`)];
}

function some(values: readonly number[]): string {
  const [first, second, third] = values;
  return `${values.length} records: ${[first, second, third].filter((each) => each !== undefined).join(", ")} …`;
}

function textOf(
  crashKind: CrashKind,
  { rounds, acked, lost, duplicated, ...batch }: RoundBatch,
): string {
  const byTopic = Object.entries(batch.ackedByTopic);
  const perTopic = byTopic.map(([topic, count]) => `, ${count} ${topic}`).join("");
  const counts = `${acked} acked${perTopic}, ${lost} lost, ${duplicated} duplicated, ${batch.refusedStarts} failed starts`;
  const violations = batch.violations.map((each) => `\n  VIOLATION: ${each}`).join("");
  const folder = batch.folder === undefined ? "" : `\n  node data and logs: ${batch.folder}`;
  return `${crashKind}: ${rounds} rounds, ${counts}, ${batch.divergentReplicas} divergent replicas${violations}${folder}`;
}
