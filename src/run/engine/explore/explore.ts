import { SystemClock } from "../../../base/clock.ts";
import { ignore } from "../../../base/ignore.ts";
import { checkSchemaFiles } from "../../application/delivery/spec.ts";
import { ClusterError } from "../../../client/errors.ts";
import type { RunReport } from "../../../audit/report/model/reporter.ts";
import type { ExplorationDetails } from "../../../audit/report/model/exploration.ts";
import { emptyReportOf } from "../jobs/empty-report.ts";
import type { Remark } from "../../../audit/report/exploration/doubts.ts";
import { reportDirectoryOf, withReportDirectory } from "../saved/report-directory.ts";
import { withoutSecrets } from "../secrets/secrets.ts";
import { PROGRESS_INTERVAL_MS, Reporters } from "../trial/reporters.ts";
import { trial } from "../trial/trial.ts";
import { type ExploreConfig, exploreConfigOf } from "./config.ts";
import { ExplorationDirectory } from "./directory.ts";
import { Exploration } from "./exploration.ts";
import type { ExploreOptions } from "./options.ts";
import { reportOf } from "./report.ts";
import { initialState, type State } from "./state.ts";

const clock = new SystemClock();

/** Tries the fault points of an application, and resolves with the report. src/index.ts documents it. */
export async function explore(
  options: ExploreOptions,
): Promise<RunReport & { readonly exploration: ExplorationDetails }> {
  const path = reportDirectoryOf(options);
  return await withReportDirectory(path, async () => {
    const config = await checkedConfigOf(options).catch(async (error: unknown) => {
      // A directory without a readable exploration has nothing that could be merged.
      if (path !== undefined) await new ExplorationDirectory(path).markOutdated().catch(ignore);
      throw withoutSecrets(error);
    });
    return await exploreIn(
      new ExplorationDirectory(options.report),
      config,
      options.fresh === true,
    );
  });
}

async function checkedConfigOf(options: ExploreOptions): Promise<ExploreConfig> {
  const config = exploreConfigOf(options);
  await checkSchemaFiles(config.run.delivery);
  config.signal.throwIfAborted();
  return config;
}

async function exploreIn(
  directory: ExplorationDirectory,
  config: ExploreConfig,
  isFresh: boolean,
): ReturnType<typeof explore> {
  const { state, warning } = await openState(directory, config, isFresh);
  // A killed process may have left some.
  await directory.removeRuns();
  const reporters = new Reporters(config.reporters);
  const exploration = new Exploration({ trial, directory, reporters, clock }, config, state);
  if (warning !== null) exploration.notify(warning);
  const reportProgress = (): void => {
    reporters.emit((each) => each.onExplorationProgress?.(exploration.progress));
    timer = clock.after(PROGRESS_INTERVAL_MS, reportProgress);
  };
  let timer = clock.after(PROGRESS_INTERVAL_MS, reportProgress);
  try {
    await exploration.run();
  } finally {
    timer.cancel();
    await directory.removeRuns();
  }
  const report = reportOf(state, directory.path, exploration.warnings);
  await reporters.end(report);
  return report;
}

/** Resumes an unfinished exploration of the same application, or else begins a new one. */
async function openState(
  directory: ExplorationDirectory,
  config: ExploreConfig,
  isFresh: boolean,
): Promise<{ readonly state: State; readonly warning: Remark | null }> {
  const { fingerprint, settings } = config;
  const saved =
    !isFresh && (await directory.hasState())
      ? directory.readState(
          "Pass --fresh to begin again, or choose another directory with --report.",
        )
      : null;
  if (saved !== null) checkShard(saved, config, directory.path);
  const isUnfinished = saved !== null && isResumable(saved, config);
  const change = isUnfinished ? changeSince(saved, config) : null;
  if (isUnfinished && change === null) {
    const triedCount = Object.values(saved.results).filter(
      ({ state }) => state !== "untried",
    ).length;
    const warning = { code: "resumed", directory: directory.path, triedCount } as const;
    return { state: { ...saved, settings, doubts: [] }, warning };
  }
  const state = initialState(fingerprint, settings, emptyReportOf(config.run));
  await directory.reset(state);
  return {
    state,
    warning: change && { code: "begun-again", directory: directory.path, ...change },
  };
}

/** With `bail` again, the user wants to know whether the failure is gone. */
function isResumable({ survey, end }: State, { bail }: ExploreConfig): boolean {
  return survey !== null && end !== "complete" && !(end === "bail" && bail);
}

/** Shards that run one after another with the default directory would replace each other's results. */
function checkShard(saved: State, { settings }: ExploreConfig, path: string): void {
  const [was, is] = [saved.settings.shard, settings.shard].map((shard) =>
    shard === null ? "a whole exploration" : `shard ${shard.index}/${shard.count}`,
  );
  if (was === is) return;
  throw new ClusterError(
    "INVALID_ARGUMENT",
    `${path} holds ${was}, not ${is}. Choose another directory with --report, or pass --fresh to replace it.`,
  );
}

/** Returns what makes the saved results worthless: a file, or the options if `path` is null. Null if nothing does. */
function changeSince(
  saved: State,
  { fingerprint }: ExploreConfig,
): { readonly path: string | null } | null {
  if (saved.fingerprint.options !== fingerprint.options) return { path: null };
  const path = Object.keys(saved.fingerprint.files).find(
    (each) => saved.fingerprint.files[each] !== fingerprint.files[each],
  );
  return path === undefined ? null : { path };
}
