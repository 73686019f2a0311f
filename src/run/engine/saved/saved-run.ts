// Reads a saved run for a replay.
import { existsSync } from "node:fs";
import * as z from "zod";
import { FINDING_KINDS, type FindingKind } from "../../../audit/checks/results/types.ts";
import { problemOfEntry } from "../../../audit/checks/results/risk.ts";
import type { Obstacle } from "../../../timeline/run-events.ts";
import { parse } from "../../../client/validate.ts";
import { reportPathsOf } from "../../../audit/report/formats/files.ts";
import { parsePlan } from "../../../faults/plan-schema.ts";
import type { Plan } from "../../../faults/model/plan.ts";
import { stepNameOf } from "../../../faults/target-limits.ts";
import { checkOptions, readJsonFile } from "../config/config.ts";
import type { RunOptions } from "../options/options.ts";
import { readRunFile, REMEDY, withRemedy } from "./saved-options.ts";
import { filesOf, rejectSeveralRuns } from "./run-directory.ts";

const resultSchema = z.object({
  verdict: z.string(),
  findings: z.array(z.object({ kind: z.string(), severity: z.string() })),
  doubts: z.array(
    z.object({ code: z.string().optional(), entries: z.array(z.string()).optional() }),
  ),
  coverage: z.object({ missed: z.array(z.string()), untested: z.array(z.string()) }).optional(),
  dependencies: z
    .object({ missed: z.array(z.object({ needsFault: z.boolean() })).optional() })
    .optional(),
});

/** The options of a run that has been saved, which `run` accepts as they are. */
export interface SavedRun {
  readonly options: Omit<RunOptions, "plan"> & { readonly plan: Plan };
  /** The options that the run had, but that were not saved, such as `security.users (passwords)`. */
  readonly omitted: readonly string[];
  /** The kinds of the errors in its report. Empty if it has none, or has no report. */
  readonly errorKinds: readonly FindingKind[];
  /** The reasons why its replay cannot pass. */
  readonly obstacles: readonly Obstacle[];
}

/** Reads the options and the plan of a saved run. Throws INVALID_ARGUMENT, and names the file at fault. `allow` is added to its own. */
export function readSavedRun(directory: string, allow: readonly string[] = []): SavedRun {
  rejectSeveralRuns(directory);
  const files = filesOf(directory);
  const { options, omitted } = readRunFile(files.run);
  // An earlier release has saved entries that could match nothing.
  const saved = z.array(z.string()).catch([]).parse(options["allow"]);
  const allowed = [...saved.filter((entry) => problemOfEntry(entry) === undefined), ...allow];
  if (saved.length + allow.length > 0) options["allow"] = allowed;
  const value = readJsonFile(files.plan, REMEDY);
  return withRemedy(() => {
    checkOptions(`${files.run}: options`, options);
    const plan = parsePlan(files.plan, value);
    return { options: { ...options, plan }, omitted, ...resultIn(directory, plan, allow) };
  });
}

function resultIn(
  directory: string,
  plan: Plan,
  allow: readonly string[],
): Pick<SavedRun, "errorKinds" | "obstacles"> {
  const { json: path } = reportPathsOf(directory);
  if (!existsSync(path)) return { errorKinds: [], obstacles: [] };
  const result = parse(path, resultSchema, readJsonFile(path, REMEDY));
  const errorKinds = FINDING_KINDS.filter((kind) =>
    result.findings.some((each) => each.kind === kind && each.severity === "error"),
  );
  // The plan of a failed run has the steps that did the harm, so its replay can show a fix.
  const doubts = result.doubts.filter(
    ({ code = "", entries = [] }) => ![code, ...entries].some((each) => allow.includes(each)),
  );
  const isPartial = result.verdict === "inconclusive" && lacksSteps(plan, { ...result, doubts });
  return { errorKinds, obstacles: isPartial ? [{ code: "partial-plan" }] : [] };
}

/** Whether a run had to play steps that its saved plan does not have. */
function lacksSteps(
  { steps }: Plan,
  { coverage, dependencies, doubts }: z.infer<typeof resultSchema>,
): boolean {
  const { missed = [], untested = [] } = coverage ?? {};
  const played = steps.map(stepNameOf);
  return (
    missed.some((name) => !played.includes(name)) ||
    (played.length === 0 && untested.length > 0) ||
    dependencies?.missed?.some(({ needsFault }) => needsFault) === true ||
    doubts.some(({ code = "" }) =>
      ["partial-plan", "unsupported-faults", "server-without-fault"].includes(code),
    )
  );
}
