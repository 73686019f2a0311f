import { must } from "../../../base/assert.ts";
import { runOneStepPerTick } from "../../../base/clock.ts";
import type { Offload } from "../../../base/offload.ts";
import { SeededRandom } from "../../../base/random.ts";
import { Guard } from "../../runtime/guard.ts";
import { Trace } from "../../runtime/trace.ts";
import {
  COURSES,
  type Course,
  type FaultKind,
  type Row,
  type StartIsr,
} from "../../../lab/matrix/cells.ts";
import { MatrixCluster } from "./cluster.ts";
import { type Judgement, judge } from "../../../lab/matrix/check-run.ts";
import {
  type ColumnOutcome,
  type ColumnPlan,
  LAG_MAX_MS,
  MatrixScenario,
  type PartitionOutcome,
  ScenarioError,
  SESSION_MS,
} from "./scenario.ts";

/** A run that needs more has lost its way. */
const MAX_EVENTS = 400_000;

/** Cells that one run can show: one fault, and rows whose start states are the same. */
export interface Column {
  readonly kind: FaultKind;
  readonly startIsr: StartIsr;
  readonly isElrEnabled: boolean;
  readonly rows: readonly Row[];
}

export interface CellRun extends Judgement {
  readonly row: Row;
  readonly outcome: PartitionOutcome;
}

export interface ColumnRun {
  readonly column: Column;
  readonly course: Course;
  readonly seed: number;
  readonly hash: string;
  readonly eventCount: number;
  readonly cells: readonly CellRun[];
  /** What must not be, and belongs to no single cell. */
  readonly findings: readonly string[];
  readonly story: readonly string[];
}

/** One fault of a seed, in a world of its own. The same seed gives the same result. */
export async function runColumn(
  column: Column,
  seed: number,
  offload: Offload,
): Promise<ColumnRun> {
  const { kind, startIsr, isElrEnabled } = column;
  const plan = planOf(column, seed);
  const random = new SeededRandom(`matrix-${kind}-${startIsr}-${isElrEnabled}-${seed}`);
  const trace = new Trace();
  const cluster = new MatrixCluster(
    { random: random.fork("cluster"), offload, trace },
    {
      ...SETTINGS,
      // What is read comes from the disk, where the damage is.
      ...(kind === "bit-flip" ? { "holdfast.tail.cache.bytes": "0" } : {}),
      // The last one that had everything is waited for before an unclean election (R11): not for longer than the fault.
      ...(kind === "fsync-error" ? { "holdfast.recovery.wait.ms": "1000" } : {}),
    },
  );
  const scenario = new MatrixScenario({ cluster, random: random.fork("scenario"), offload }, plan);
  const guard = new Guard();
  const { outcome, problem } = await guard.run(() =>
    runOneStepPerTick(drive(cluster, scenario.run())),
  );
  const findings = [
    ...(problem === null ? [] : [problem]),
    ...guard.violations.map(({ what, stack }) => `${what}\n${stack}`),
    ...cluster.complaints,
    ...scenario.findings,
  ];
  const cells = column.rows.flatMap((row) => {
    const facts = outcome?.partitions.get(row.id);
    return facts === undefined ? [] : [{ row, outcome: facts, ...judge(facts) }];
  });
  return {
    column,
    course: plan.fault.course,
    seed,
    hash: trace.digest(),
    cells,
    findings,
    eventCount: cluster.clock.eventCount,
    story: cluster.story,
  };
}

const SETTINGS: Readonly<Record<string, string>> = {
  "replica.lag.time.max.ms": String(LAG_MAX_MS),
  "broker.session.timeout.ms": String(SESSION_MS),
  "broker.heartbeat.interval.ms": "150",
  "default.replication.factor": "3",
};

/** The courses of the fault take turns, and so do the settings that a row stands for. */
function planOf({ kind, startIsr, isElrEnabled, rows }: Column, seed: number): ColumnPlan {
  const courses: readonly Course[] = COURSES[kind];
  const turn = seed - 1;
  const courseIndex = turn % courses.length;
  const course = must(courses[courseIndex], "a fault has a course");
  const topics = rows.map(({ id, settings }) => {
    const possible = settings.filter((each) => each.isElrEnabled === isElrEnabled);
    // What is lost by another course than the usual one takes an unclean election: those settings come last.
    const first = courseIndex > 0 ? possible.length - 1 : 0;
    const index = (first + Math.floor(turn / courses.length)) % possible.length;
    return { name: id, settings: must(possible[index], "a row has settings") };
  });
  return { startIsr, isElrEnabled, fault: { kind, course }, isSlow: seed % 2 === 0, topics };
}

interface End {
  readonly outcome: ColumnOutcome | null;
  readonly problem: string | null;
}

/** One event, all that follows from it, the next; until the scenario is over. */
function* drive({ clock }: MatrixCluster, running: Promise<ColumnOutcome>): Generator<void, End> {
  const ends: End[] = [];
  running.then(
    (outcome) => void ends.push({ outcome, problem: null }),
    (error: unknown) => void ends.push({ outcome: null, problem: textOf(error) }),
  );
  yield;
  for (;;) {
    const [end] = ends;
    if (end !== undefined) return end;
    const event = clock.next();
    if (event === null || clock.eventCount > MAX_EVENTS) {
      return { outcome: null, problem: `no end after ${clock.eventCount} events` };
    }
    event();
    yield;
  }
}

function textOf(error: unknown): string {
  if (error instanceof ScenarioError) return error.message;
  return error instanceof Error ? (error.stack ?? error.message) : String(error);
}
