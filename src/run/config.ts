// Turns the options of a run into its configuration: validated, with defaults, and with its files loaded.
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { resolve } from "node:path";
import * as z from "zod";
import { FINDING_KINDS } from "../audit/api/types.ts";
import { randomBelow, SystemRandom } from "../base/random.ts";
import { input, oneOf } from "../base/schema-builders.ts";
import { ClusterError, messageOf } from "../client/errors.ts";
import { parse } from "../client/validate.ts";
import { within } from "../client/wait.ts";
import { clusterSpec } from "../cluster/api/schemas.ts";
import type { ClusterSpec } from "../cluster/api/types.ts";
import type { Reporter } from "../report/reporter.ts";
import { SCENARIOS } from "../scenarios/built-in.ts";
import { parsePlan, parseScenarios } from "../scenarios/plan-schema.ts";
import type { Plan } from "../scenarios/plan.ts";
import { SCENARIO_SETS, type Scenarios, selectScenarios } from "../scenarios/rounds.ts";
import type { Scenario } from "../scenarios/types.ts";
import type { RunOptions } from "./options.ts";

const DEFAULT_DURATION_MS = 25_000;
const MIN_FIRST_WRITE_TIMEOUT_MS = 60_000;
const DEFAULT_SCENARIO_TIMEOUT_MS = 120_000;
const MAX_RANDOM_SEED = 100_000;

/** The faults of a run: a plan that is played once, or rounds of scenarios without end. */
export type Schedule =
  | { readonly kind: "plan"; readonly plan: Plan }
  | { readonly kind: "rounds"; readonly names: readonly string[]; readonly seed: number };

export interface RunConfig {
  readonly options: RunOptions;
  readonly spec: ClusterSpec;
  /** The built-in scenarios and the user's. */
  readonly scenarios: Scenarios;
  readonly schedule: Schedule;
  readonly durationMs: number;
  readonly firstWriteTimeoutMs: number;
}

const path = z.string().min(1, "must not be empty");
const timeMs = z.custom<number>(
  (value) => typeof value === "number" && value >= 0,
  "must be a number of milliseconds, or Infinity",
);
const object = z.custom<object>((value) => typeof value === "object" && value !== null);
const COMMAND = 'must be a list of a program and its arguments, such as ["node", "app.js"]';
const REPORTER = "must be an object with methods such as onEnd";

const schema = input({
  command: z.array(z.string(), COMMAND).refine(([program = ""]) => program !== "", COMMAND),
  env: z.record(z.string(), z.string()).optional(),
  stdio: oneOf("stdio", ["pipe", "inherit", "stderr"]).optional(),
  faults: z.array(z.string()).optional(),
  seed: z.int().optional(),
  plan: z.union([path, object], "must be a plan, or the path of a JSON file").optional(),
  scenarios: z
    .union([z.array(path), object], "must be scenarios by name, or a list of paths")
    .optional(),
  scenarioTimeoutMs: timeMs.optional(),
  durationMs: timeMs.optional(),
  firstWriteTimeoutMs: timeMs.optional(),
  failOn: z.array(oneOf("kind of finding", FINDING_KINDS)).optional(),
  processed: path.optional(),
  report: path.optional(),
  maxEvidenceBytes: z.int().min(0).optional(),
  reporters: z
    .array(z.custom<Reporter>((each) => object.safeParse(each).success, REPORTER))
    .optional(),
  signal: z.instanceof(AbortSignal, { error: "must be an AbortSignal" }).optional(),
  ...clusterSpec.shape,
})
  .refine(({ plan, faults }) => plan === undefined || faults === undefined, {
    error: "plan and faults exclude each other. Pass only one of them.",
  })
  .refine(({ plan, seed }) => plan === undefined || seed === undefined, {
    error: "seed has no effect on a plan, whose steps have their own. Remove one of them.",
  })
  .refine(({ ledger }) => ledger !== false, {
    error: "the audit needs the ledger. Remove ledger: false.",
  });

/** Checks the shape of the options. Throws INVALID_ARGUMENT with a message that starts with `subject`. */
export function checkOptions(subject: string, options: unknown): asserts options is RunOptions {
  parse(subject, schema, options);
}

/** Throws INVALID_ARGUMENT if an option, the plan or a scenario is invalid. */
export function configOf(options: RunOptions): RunConfig {
  checkOptions("run", options);
  const { durationMs = DEFAULT_DURATION_MS, scenarioTimeoutMs = DEFAULT_SCENARIO_TIMEOUT_MS } =
    options;
  const own = ownScenariosOf(options.scenarios ?? {});
  const scenarios = new Map<string, Scenario>(Object.entries(SCENARIOS));
  for (const [name, scenario] of own) {
    if (scenarios.has(name) || SCENARIO_SETS.has(name)) {
      throw invalid(`run: the scenario name "${name}" is already in use. Choose another name.`);
    }
    scenarios.set(name, guarded(name, scenario, scenarioTimeoutMs));
  }
  return {
    options,
    spec: specOf(options),
    scenarios,
    schedule: scheduleOf(
      options,
      scenarios,
      own.map(([name]) => name),
    ),
    durationMs,
    firstWriteTimeoutMs:
      options.firstWriteTimeoutMs ?? Math.max(durationMs, MIN_FIRST_WRITE_TIMEOUT_MS),
  };
}

/** Whether the option `scenarios` lists modules. */
export function isModuleList(scenarios: RunOptions["scenarios"]): scenarios is readonly string[] {
  return Array.isArray(scenarios);
}

/** Reads a JSON file. Throws INVALID_ARGUMENT with a message that ends in `remedy`. */
export function readJsonFile(file: string, remedy: string): unknown {
  try {
    return JSON.parse(readFileSync(file, "utf8"));
  } catch (cause) {
    const problem =
      cause instanceof SyntaxError ? `${file} is not valid JSON` : `Cannot read ${file}`;
    throw invalid(`${problem} (${messageOf(cause)}). ${remedy}`, cause);
  }
}

function specOf(options: RunOptions): ClusterSpec {
  return Object.fromEntries(Object.entries(options).filter(([name]) => name in clusterSpec.shape));
}

function scheduleOf(
  { plan, faults, seed = randomBelow(new SystemRandom(), MAX_RANDOM_SEED) }: RunOptions,
  scenarios: Scenarios,
  ownNames: readonly string[],
): Schedule {
  if (typeof plan === "string") {
    const value = readJsonFile(plan, "Pass a JSON file with a plan.");
    return { kind: "plan", plan: parsePlan(plan, value) };
  }
  if (plan !== undefined) return { kind: "plan", plan: parsePlan("run: plan", plan) };
  const names = faults ?? (ownNames.length > 0 ? ownNames : ["default"]);
  return { kind: "rounds", names: selectScenarios(names, scenarios), seed };
}

function ownScenariosOf(option: NonNullable<RunOptions["scenarios"]>): [string, Scenario][] {
  if (!isModuleList(option)) return Object.entries(parseScenarios("run: scenarios", option));
  return option.flatMap((file) => {
    const entries = Object.entries(
      parseScenarios(`${file}: default export`, defaultExportOf(file)),
    );
    if (entries.length > 0) return entries;
    throw invalid(`${file} exports no scenario. Export an object with a scenario for each name.`);
  });
}

/** Uses `require`, which also loads ES modules, because the library's CommonJS bundle has no `import()`. */
function defaultExportOf(file: string): unknown {
  try {
    const exported: unknown = createRequire(import.meta.url)(resolve(file));
    const { default: value = exported }: { readonly default?: unknown } = new Object(exported);
    return value;
  } catch (cause) {
    const [reason] = messageOf(cause).split("\n");
    throw invalid(`Cannot load scenarios from ${file}: ${reason}`, cause);
  }
}

/** Gives a user's scenario a time limit. It holds the application's requests, so a hang would stall the run. */
function guarded(name: string, scenario: Scenario, timeoutMs: number): Scenario {
  const play: Scenario["play"] = async (run, request) => {
    const playing = async (): Promise<true> => {
      await scenario.play(run, request);
      return true;
    };
    const hasFinished = await within(timeoutMs, playing()).catch((cause: unknown) => {
      throw invalid(`The scenario "${name}" failed: ${messageOf(cause)}`, cause);
    });
    if (hasFinished) return;
    throw new ClusterError(
      "TIMEOUT",
      `The scenario "${name}" did not finish within ${timeoutMs} ms. If it needs longer, raise --scenario-timeout (scenarioTimeoutMs).`,
    );
  };
  return { ...scenario, play };
}

function invalid(message: string, cause?: unknown): ClusterError {
  return new ClusterError("INVALID_ARGUMENT", message, { cause });
}
