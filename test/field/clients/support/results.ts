// The committed result of each exploration.
import { join } from "node:path";
import type { FindingKind, Plan } from "../../../../src/index.ts";
import type {
  ExplorationDetails,
  PointState,
} from "../../../../src/harness/report/exploration/types.ts";
import type { Replay } from "../../support/replay.ts";
import { readJson, writeJson } from "../../support/study.ts";
import { nameOf, STUDY_FOLDER, type Subject } from "./subjects.ts";

export interface Failure {
  /** The id of the first point that failed in this way. With the role, it is the key in reports.json. */
  readonly point: string;
  readonly pointCount: number;
  readonly kinds: readonly FindingKind[];
  /** The plans that may show it, shortest first. There are two if the budget ended before it was shrunk. */
  readonly candidates: readonly Plan[];
  readonly isShrunk: boolean;
  /** The first candidate that failed again on Holdfast, or else the last one. The stage `confirm` sets it, and the replays. */
  plan?: Plan;
  holdfast?: Replay;
  /** For a failure with the defaults, the same plan with the safest settings on Holdfast. */
  safest?: Replay;
  kafka?: Replay;
}

export interface Result extends Subject {
  readonly version: string;
  readonly settings: readonly string[];
  readonly guarantee: readonly string[];
  readonly date: string;
  readonly seconds: number;
  readonly jobs: number;
  readonly end: ExplorationDetails["end"];
  readonly points: Readonly<Record<PointState, number>>;
  readonly failures: readonly Failure[];
}

export function readResult(subject: Subject): Result | undefined {
  return readJson(fileOf(subject)) as Result | undefined;
}

export function writeResult(result: Result): void {
  writeJson(fileOf(result), result);
}

function fileOf(subject: Subject): string {
  return join(STUDY_FOLDER, "results", `${nameOf(subject)}.json`);
}
