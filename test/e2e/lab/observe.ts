// Compares what the writer saw in a run on real processes with the run's evidence and with the matrix.
import type { AuditSource, FinalLog } from "../../../src/timeline/source.ts";
import { batchBody, iterateBatchRecords } from "../../../src/protocol/records/record.ts";
import { FIRST_TO_RETURN, REPLICAS, type StartIsr } from "../../../src/lab/matrix/cells.ts";
import { type AckedRecord, successorOf } from "../../../src/lab/matrix/check-run.ts";
import type { CellTopic } from "../../../src/lab/matrix/grid.ts";
import {
  type CellRun,
  checkedRun,
  failedRun,
  type GroupRun,
  type RunHistory,
} from "../../../src/lab/matrix/results.ts";
import {
  type Experiment,
  FLUSH_INTERVAL_MS,
  isFullOutage,
  leaderSurvives,
  LEASE_MS,
  NODE_OF,
  REAL_FAULTS,
} from "./plan.ts";

/** A line of the writer's file. Times are in ms since the epoch, like those of the evidence. */
export interface WriterAck extends AckedRecord {
  readonly topic: string;
}

/** The files that a run has saved. */
export interface Outcome {
  readonly evidence: Pick<AuditSource, "startMs" | "faults" | "partitionStates" | "finalLogs">;
  readonly acks: readonly WriterAck[];
  /** When the runner began to restore the cluster. */
  readonly faultEndMs: number;
}

/** Checks each cell of an experiment, and lists the faults and the changes of leaders and ISRs. */
export function observe(experiment: Experiment, outcome: Outcome): GroupRun {
  const { startMs, faults, partitionStates } = outcome.evidence;
  const events = [
    ...faults.map(({ startMs: timeMs, description }) => ({ timeMs, text: description })),
    ...partitionStates.map(({ timeMs, topic, leaderEpoch, leader, isr }) => ({
      timeMs,
      text: `${topic}: epoch ${leaderEpoch}, leader ${leader ?? "none"}, ISR ${isr.join()}`,
    })),
  ];
  return {
    cells: experiment.topics.map((topic) => checkTopic(experiment, topic, outcome)),
    events: events
      .toSorted((a, b) => a.timeMs - b.timeMs)
      .map(({ timeMs, text }) => `${Math.round(timeMs - startMs)} ms: ${text}`),
  };
}

function checkTopic(
  { profile, seed, startIsr, fault }: Experiment,
  { cell, name, config }: CellTopic,
  { evidence, acks, faultEndMs }: Outcome,
): CellRun {
  const failed = (problem: string): CellRun =>
    failedRun({ cell, seed, variant: fault.variant, violations: [problem] });
  const faultMs = evidence.faults.find(
    ({ kind }) => kind === REAL_FAULTS[fault.kind]?.kind,
  )?.startMs;
  if (faultMs === undefined) return failed("the fault was not injected");
  const leaders = evidence.partitionStates
    .filter(({ topic }) => topic === name)
    .map(({ timeMs: ms, leader, isr }) => ({ ms, leader, isr }));
  const acked = acks.filter(({ topic }) => topic === name);
  const log = evidence.finalLogs.find(({ topic }) => topic === name);
  const problem = problemOf({ faultMs, faultEndMs, leaders }, startIsr, acked);
  if (problem !== null) return failed(problem);
  if (log === undefined) return failed("the log could not be read after the recovery");

  // During a full outage, the controller may also elect replicas that are still down.
  const elected = leaders.flatMap(({ ms, leader }) => {
    const replica = REPLICAS.find((each) => NODE_OF[each] === leader);
    const isDown =
      isFullOutage(fault) && ms <= faultEndMs && replica !== FIRST_TO_RETURN[fault.variant];
    return ms > faultMs && replica !== undefined && !isDown ? replica : [];
  });
  const duringFault = acked.filter(({ ackedMs }) => ackedMs > faultMs && ackedMs <= faultEndMs);
  const showsAvailability = leaderSurvives(fault) || fault.kind === "leader-crash";
  // An ack received from a dead leader was sent before it died, so date it to the fault.
  const backdate = (ack: WriterAck): WriterAck =>
    ack.ackedBy === "L" && ack.ackedMs > faultMs && ack.ackedMs <= faultEndMs
      ? { ...ack, ackedMs: faultMs }
      : ack;
  return checkedRun(
    { cell, seed },
    {
      profile,
      config,
      startIsr,
      fault,
      faultMs,
      faultEndMs,
      leaders,
      acked: leaderSurvives(fault) ? acked : acked.map(backdate),
      found: new Map(valuesIn(log)),
      successor: successorOf(elected, profile),
      // Acks from L count only if it continues beyond its lease.
      writesContinued: showsAvailability
        ? duringFault.some(
            ({ ackedBy, ackedMs }) => ackedBy !== "L" || ackedMs > faultMs + LEASE_MS + 1_000,
          )
        : null,
      flushIntervalMs: FLUSH_INTERVAL_MS,
      leaseMs: LEASE_MS,
    },
  );
}

/** Returns why a run would show nothing, if so. A plan continues after a wait that has timed out. */
function problemOf(
  { faultMs, faultEndMs, leaders }: RunHistory,
  startIsr: StartIsr,
  acked: readonly AckedRecord[],
): string | null {
  const before = leaders.findLast(({ ms }) => ms < faultMs);
  const last = leaders.at(-1);
  if (before?.leader !== NODE_OF.L || before.isr.length !== startIsr)
    return `at the fault, node ${NODE_OF.L} was not the leader of an ISR of ${startIsr}`;
  if (!acked.some(({ ackedMs }) => ackedMs <= faultMs))
    return "no write was acknowledged before the fault";
  const hasRecovered =
    last?.isr.length === REPLICAS.length &&
    acked.some(({ ackedMs }) => ackedMs > Math.max(faultEndMs, last.ms));
  return hasRecovered
    ? null
    : "after the recovery, no write was acknowledged with all replicas in sync";
}

function* valuesIn(log: FinalLog): Generator<[offset: number, value: string]> {
  for (const { batch } of log.batches()) {
    for (const { offset, value } of iterateBatchRecords(batch, 0, batchBody(batch, 0).body))
      yield [offset, String(value)];
  }
}
