// The committed results. Each stage has its own file, so that the stages of one program can run at the same time.
import { join } from "node:path";
import type { FindingKind, Verdict } from "../../../../src/index.ts";
import type {
  ExplorationDetails,
  PointState,
} from "../../../../src/harness/report/exploration/types.ts";
import type { Replay, ReplayTarget } from "../../support/replay.ts";
import { readJson, writeJson } from "../../support/study.ts";
import type { Truth } from "../../support/truth.ts";
import { STUDY_FOLDER } from "./programs.ts";

interface Try {
  readonly date: string;
  readonly seconds: number;
  readonly verdict: Verdict;
  /** The runs whose report and truth differ, as sentences. */
  readonly disagreements: readonly string[];
}

export interface RunResult extends Try {
  /** The kinds of its errors. */
  readonly kinds: readonly FindingKind[];
  readonly scenarioCount: number;
  readonly truth: Truth | null;
}

export interface ExplorationResult extends Try {
  readonly end: ExplorationDetails["end"];
  readonly points: Readonly<Record<PointState, number>>;
  readonly failures: readonly { readonly title: string; readonly points: readonly string[] }[];
  readonly inconclusivePoints: readonly string[];
}

/** The content of each file, by its name. `run` and `exploration` have all tries, oldest first. */
interface Results {
  run: readonly RunResult[];
  exploration: readonly ExplorationResult[];
  [replayOfFinding: `${string}.${ReplayTarget}`]: Replay;
}

export function readResult<Name extends keyof Results>(
  program: string,
  name: Name,
): Results[Name] | undefined {
  return readJson(fileOf(program, name)) as Results[Name] | undefined;
}

export function writeResult<Name extends keyof Results>(
  program: string,
  name: Name,
  result: Results[Name],
): void {
  writeJson(fileOf(program, name), result);
}

function fileOf(program: string, name: string): string {
  return join(STUDY_FOLDER, "results", program, `${name}.json`);
}
