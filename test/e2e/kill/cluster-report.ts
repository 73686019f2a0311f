import { expect } from "vitest";
import { LIBRDKAFKA } from "./cluster-producers.ts";
import type { ClusterKillReport } from "./cluster-rounds.ts";

/** The number of acks that each round waits for, and the producer's rate. */
export const PLAN = { ackedPerRound: 300, recordsPerSecond: 500 };

/** Prints a one-line summary of a run. */
export function printReport(name: string, report: ClusterKillReport): void {
  const gaps = report.gapsMs.map(({ label, ms }) => `${label} ${ms.toFixed(0)}`).join(", ");
  const topics = [...report.topics].map(
    ([topic, { acked, lost, duplicated }]) =>
      `${topic} ${acked} acked, ${lost.length} lost, ${duplicated.length} duplicated`,
  );
  console.log(
    `${name}: ${report.rounds} rounds; ${topics.join("; ")}; ${report.commits.acked} commits, ` +
      `${report.commits.wrong.length} wrong; longest gap between acks (ms): ${gaps}`,
  );
}

/**
 * Asserts that no record was lost, duplicated or failed, and that the run did enough work to show
 * it.
 */
export function expectNothingLost(report: ClusterKillReport, rounds: number): void {
  for (const [topic, { lost, duplicated, acked }] of report.topics) {
    expect(lost, topic).toEqual([]);
    expect(duplicated, topic).toEqual([]);
    expect(acked, topic).toBeGreaterThan(rounds);
  }
  expect(report.topics.get(LIBRDKAFKA)!.acked).toBeGreaterThanOrEqual(rounds * PLAN.ackedPerRound);
  expect(report.failed).toBe(0);
  expect(report.crashedProducers).toBe(0);
  expect(report.commits.wrong).toEqual([]);
  expect(report.commits.acked).toBeGreaterThan(rounds);
  expect(report.wrongHistory).toEqual([]);
  expect(report.divergent).toEqual([]);
  expect(report.rounds).toBe(rounds);
}
