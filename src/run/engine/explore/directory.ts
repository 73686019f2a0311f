// The directory of an exploration. README.md describes its files.
import { readFile, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import * as z from "zod";
import { KeyedMutex } from "../../../base/keyed-mutex.ts";
import { ClusterError, messageOf } from "../../../client/errors.ts";
import { parse } from "../../../client/validate.ts";
import {
  checkReportsAreOwn,
  createDirectories,
  replaceFile,
  writeReports,
} from "../../../audit/report/formats/files.ts";
import { readJsonFile } from "../config/config.ts";
import { copyRun, PARTS, STATE_FILE } from "../saved/run-directory.ts";
import { failurePathOf, reportOf } from "./report.ts";
import type { State } from "./state.ts";

const FORMAT = "holdfast-exploration";
/** Raise it when `State` or the ids of points change. */
const VERSION = 4;
const SUBDIRECTORIES = ["failures", "runs"];
const OUTDATED = {
  reason: "The last exploration could not start, so these results are those of an earlier one.",
  remedy: "Correct the error that it has printed, and explore again.",
};

const headerSchema = z.object({
  format: z.literal(FORMAT),
  version: z.literal(VERSION, `must be ${VERSION}, so another release of Holdfast has written it`),
});
const stateSchema = z.object({
  state: z.looseObject({
    fingerprint: z.object({ options: z.string(), files: z.record(z.string(), z.string()) }),
    settings: z.looseObject({}),
    total: z.looseObject({}),
    survey: z.looseObject({}).nullable(),
    results: z.record(z.string(), z.looseObject({ state: z.string() })),
    failures: z.array(z.looseObject({ number: z.int().min(1) })),
  }),
});

/** Saves an exploration. It has at most one write of the state in progress. */
export class ExplorationDirectory {
  readonly path: string;
  readonly #mutex = new KeyedMutex();

  constructor(path: string) {
    this.path = path;
  }

  async hasState(): Promise<boolean> {
    return exists(join(this.path, STATE_FILE));
  }

  /** Throws INVALID_ARGUMENT with a message that ends in `remedy`. */
  readState(remedy: string): State {
    const path = join(this.path, STATE_FILE);
    const value = readJsonFile(path, remedy);
    try {
      parse(path, headerSchema, value);
      // Only `save` writes this file. The schema catches another file of that name.
      return parse(path, stateSchema, value).state as unknown as State;
    } catch (cause) {
      throw new ClusterError("INVALID_ARGUMENT", `${messageOf(cause)}. ${remedy}`, { cause });
    }
  }

  /** Replaces an earlier exploration by this state. Rejects with INVALID_ARGUMENT if files of the user's are in the way. */
  async reset(state: State): Promise<void> {
    try {
      const text = await readFile(join(this.path, STATE_FILE), "utf8").catch(() => "");
      for (const name of text.includes(`"${FORMAT}"`)
        ? []
        : [STATE_FILE, "run.json", PARTS, ...SUBDIRECTORIES]) {
        if (await exists(join(this.path, name)))
          throw new Error(`it has ${name}, which no exploration has written`);
      }
      await checkReportsAreOwn(this.path);
      await createDirectories(this.path);
      await this.save(state, []);
      for (const name of SUBDIRECTORIES)
        await rm(join(this.path, name), { recursive: true, force: true });
    } catch (cause) {
      const message = `Cannot save the exploration in ${this.path} (${messageOf(cause)}). Choose another directory with --report.`;
      throw new ClusterError("INVALID_ARGUMENT", message, { cause });
    }
  }

  /** Writes the state and the reports, so that both are current if the process is killed. */
  save(state: State, warnings: readonly string[]): Promise<void> {
    return this.#mutex.run("save", async () => {
      await replaceFile(
        join(this.path, STATE_FILE),
        `${JSON.stringify({ format: FORMAT, version: VERSION, state })}\n`,
      );
      await writeReports(this.path, reportOf(state, this.path, warnings));
    });
  }

  /** Returns the directory in which a job saves its current run. */
  runPathOf(job: number): string {
    return join(this.path, "runs", String(job));
  }

  /** Copies a saved run to the place of a failure, and corrects the replay commands in its reports. */
  async keepAsFailure(runPath: string, number: number): Promise<void> {
    await copyRun(runPath, join(this.path, failurePathOf(number)));
  }

  /** Keeps an earlier exploration from passing in place of one that could not start. Resuming it removes the doubt. */
  async markOutdated(): Promise<void> {
    const state = this.readState("");
    const others = state.doubts.filter(({ reason }) => reason !== OUTDATED.reason);
    await this.save({ ...state, doubts: [...others, OUTDATED] }, []);
  }

  /** Removes the jobs' directories. */
  async removeRuns(): Promise<void> {
    await rm(join(this.path, "runs"), { recursive: true, force: true });
  }
}

async function exists(path: string): Promise<boolean> {
  return (await stat(path).catch(() => null)) !== null;
}
