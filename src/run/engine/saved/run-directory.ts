// The directory of a run: its report files, run.json, plan.json and evidence/. ../README.md describes them.
import { existsSync } from "node:fs";
import {
  chmod,
  cp,
  mkdir,
  readdir,
  readFile,
  rename,
  rm,
  rmdir,
  stat,
  writeFile,
} from "node:fs/promises";
import { join, resolve } from "node:path";
import * as z from "zod";
import type { Environment } from "../../application/processes/spec.ts";
import type { EvidenceDestination } from "../../../timeline/files.ts";
import { PRIVATE_DIRECTORY_MODE } from "../../../base/disk.ts";
import { ignore } from "../../../base/ignore.ts";
import { ClusterError, messageOf } from "../../../client/errors.ts";
import {
  checkReportsAreOwn,
  createDirectories,
  reportPathsOf,
  writeReports,
} from "../../../audit/report/formats/files.ts";
import type { RunReport } from "../../../audit/report/model/reporter.ts";
import { printable } from "../../../audit/report/text/printable.ts";
import { replayCommandOf, shellQuoted } from "../../../audit/report/text/command.ts";
import type { Plan } from "../../../faults/model/plan.ts";
import { readJsonFile, type RunConfig } from "../config/config.ts";
import { RUN_OPTIONS } from "../option-table/run.ts";
import type { RunOptions } from "../options/options.ts";
import { trialsOf } from "../../../audit/report/summary/verdict.ts";
import { FORMAT, REMEDY, runFileOf } from "./saved-options.ts";

/** It also marks the directory as a run's, which a later run may therefore replace. */
const GITIGNORE = "# The evidence of a Holdfast run. It holds record values.\n*\n";
export const PARTS = "parts";
/** The file that makes a directory that of an exploration. A directory holds a run or an exploration, never both. */
export const STATE_FILE = "exploration.json";

const entries = z.array(z.looseObject({}));
const savedTrials = z.array(
  z.looseObject({ directory: z.string().regex(/^\w+\/\d+$/), findings: entries }),
);
const reportSchema = z.looseObject({
  findings: entries,
  doubts: entries,
  run: z.looseObject({}),
  parts: savedTrials.optional(),
  exploration: z.looseObject({ failures: savedTrials }).optional(),
});

/** The directory to which a run is being saved. */
export class RunDirectory {
  readonly #path: string;
  readonly #config: RunConfig;

  /** For a directory that `prepare` has created. */
  constructor(path: string, config: RunConfig) {
    this.#path = path;
    this.#config = config;
  }

  /** Clears the directory, and creates that of the evidence. Rejects as `clearDirectory` does. */
  static async prepare(path: string, config: RunConfig): Promise<RunDirectory> {
    await clearDirectory(path, config.given.plan);
    try {
      await markAsRun(path);
    } catch (cause) {
      throw unwritable(path, cause);
    }
    return new RunDirectory(path, config);
  }

  get evidence(): EvidenceDestination {
    const { maxEvidenceBytes: maxBytes = RUN_OPTIONS.maxEvidenceBytes.default } =
      this.#config.given;
    return { directory: resolve(filesOf(this.#path).evidence), maxBytes };
  }

  /** The output may quote record values, so it is kept with the evidence, or not at all. */
  get outputPath(): string | undefined {
    return this.evidence.maxBytes === 0 ? undefined : outputPathOf(this.#path);
  }

  get replayCommand(): string {
    return replayCommandOf(this.#path);
  }

  /**
   * Writes the plan, and then the options. A directory without run.json is not a saved run. `project` has the variables
   * of the Compose project.
   */
  async save(plan: Plan, project: Environment = {}): Promise<void> {
    const files = filesOf(this.#path);
    const saved = runFileOf(this.#config, project);
    try {
      await writeFile(files.plan, `${JSON.stringify(plan, null, 2)}\n`);
      await writeFile(files.run, `${JSON.stringify(saved, null, 2)}\n`);
    } catch (cause) {
      throw unwritable(this.#path, cause);
    }
  }
}

/** Returns the file with the application's output in a saved run. */
function outputPathOf(directory: string): string {
  return join(filesOf(directory).evidence, "output.log");
}

/** Returns the directory of a part's saved run, relative to that of the whole run. */
export function partPathOf(number: number): string {
  return `${PARTS}/${number}`;
}

/** Resolves with the directories of the parts that a run has begun. */
export async function partsIn(directory: string): Promise<string[]> {
  const found = await readdir(join(directory, PARTS), { withFileTypes: true }).catch(() => []);
  return found
    .filter((each) => each.isDirectory() && /^\d+$/.test(each.name))
    .map(({ name }) => join(directory, PARTS, name));
}

/**
 * Creates a directory, and removes an earlier run from it, so that a run that breaks leaves no stale report. Rejects
 * with INVALID_ARGUMENT if it is not writable, or if a file of the user's is in the way.
 */
export async function clearDirectory(directory: string, plan?: RunOptions["plan"]): Promise<void> {
  const parts = join(directory, PARTS);
  try {
    await createDirectories(directory);
    await checkOwnership(directory);
    await checkReportsAreOwn(directory);
    await removeRun(directory, plan);
    for (const part of await partsIn(directory)) {
      if (!(await isRunDirectory(part))) continue;
      await removeRun(part, plan);
      // Each stays if it has other files.
      for (const path of [part, parts]) await rmdir(path).catch(ignore);
    }
  } catch (cause) {
    throw unwritable(directory, cause);
  }
}

/** Replaces `destination` with a copy of a saved run, and resolves with its report, whose commands name the new place. */
export async function copyRun(source: string, destination: string): Promise<RunReport> {
  const { run, ...audit } = readReport(source);
  const replay = replayCommandOf(destination);
  const replayOnKafka = run.replayOnKafka && replay + run.replayOnKafka.slice(run.replay?.length);
  const outputPath = run.outputPath && outputPathOf(destination);
  const report = { ...audit, run: { ...run, replay, replayOnKafka, outputPath } };
  // Copying takes time, and the process may be killed meanwhile.
  const copy = `${destination}.tmp`;
  await rm(copy, { recursive: true, force: true });
  await cp(source, copy, { recursive: true });
  await writeReports(copy, report);
  await rm(destination, { recursive: true, force: true });
  await rename(copy, destination);
  return report;
}

/** Reads the report of a run or an exploration. Throws INVALID_ARGUMENT if it is missing or of another format. */
export function readReport(directory: string): RunReport {
  const { json: path } = reportPathsOf(directory);
  const value = readJsonFile(path, REMEDY);
  // Only Holdfast writes this file, so its outline tells its format.
  if (reportSchema.safeParse(value).success) return value as RunReport;
  throw new ClusterError(
    "INVALID_ARGUMENT",
    `${path} is not the report of a run, or another release of Holdfast has written it. ${REMEDY}`,
  );
}

export function filesOf(directory: string) {
  return {
    run: join(directory, "run.json"),
    plan: join(directory, "plan.json"),
    evidence: join(directory, "evidence"),
    gitignore: join(directory, "evidence", ".gitignore"),
  };
}

/** Throws if the directory holds the report of several trials, and names those to pass instead. */
export function rejectSeveralRuns(directory: string): void {
  const { run, evidence } = filesOf(directory);
  if (existsSync(run) || existsSync(evidence) || !existsSync(reportPathsOf(directory).json)) return;
  const trials = trialsOf(readReport(directory));
  if (trials === undefined) return;
  const paths = trials.map(
    (each) =>
      shellQuoted(join(directory, each.directory)) + (each.findings.length > 0 ? " (failed)" : ""),
  );
  const remedy =
    paths.length === 0
      ? "None of them has failed, so none was saved."
      : `Pass one of them: ${paths.join(", ")}`;
  throw new ClusterError(
    "INVALID_ARGUMENT",
    printable(`${directory} holds the report of several runs. ${remedy}`),
  );
}

/** A run that fails to start must not cost the user the `plan` that was passed to it. */
async function removeRun(directory: string, plan: RunOptions["plan"]): Promise<void> {
  const files = filesOf(directory);
  const keepsPlan = typeof plan === "string" && resolve(plan) === resolve(files.plan);
  const paths = [files.run, files.evidence, ...Object.values(reportPathsOf(directory))];
  for (const path of keepsPlan ? paths : [...paths, files.plan])
    await rm(path, { recursive: path === files.evidence, force: true });
  if (keepsPlan) await markAsRun(directory);
}

async function markAsRun(directory: string): Promise<void> {
  const { evidence, gitignore } = filesOf(directory);
  await mkdir(evidence, { recursive: true, mode: PRIVATE_DIRECTORY_MODE });
  await chmod(evidence, PRIVATE_DIRECTORY_MODE);
  await writeFile(gitignore, GITIGNORE);
}

/** A run that broke has no run.json, and a CI artifact may have no hidden file. */
async function isRunDirectory(directory: string): Promise<boolean> {
  const { run, gitignore } = filesOf(directory);
  const textOf = (path: string) => readFile(path, "utf8").catch(() => "");
  return (
    (await textOf(gitignore)) === GITIGNORE || (await textOf(run)).includes(`"format": "${FORMAT}"`)
  );
}

/** Throws if the names that a run uses are taken by files that no run has written, as with `--report .`. */
async function checkOwnership(directory: string): Promise<void> {
  const { run, plan, evidence } = filesOf(directory);
  if (existsSync(join(directory, STATE_FILE))) throw new Error("it holds an exploration");
  if (await isRunDirectory(directory)) return;
  for (const path of [run, plan, evidence]) {
    if ((await stat(path).catch(() => null)) === null) continue;
    throw new Error(`it would replace ${path}, which no run has written`);
  }
}

function unwritable(directory: string, cause: unknown): ClusterError {
  const message = `Cannot save the run in ${directory} (${messageOf(cause)}). Choose another directory with --report.`;
  return new ClusterError("INVALID_ARGUMENT", message, { cause });
}
