// Turns the options of a run into its configuration: validated, with defaults, and with its files loaded.
import { readFileSync } from "node:fs";
import type * as z from "zod";
import { input } from "../../../base/schema-builders.ts";
import { ClusterError, messageOf } from "../../../client/errors.ts";
import { parse } from "../../../client/validate.ts";
import { sinkNamesOf } from "../../application/delivery/sinks/names.ts";
import { targetOf } from "../../../kit/targets/supervisor/target-options.ts";
import { reportedNameOf } from "../../../faults/combinations/table.ts";
import { BUILT_IN_SCENARIOS } from "../../../faults/scenarios/built-in.ts";
import { parsePlan } from "../../../faults/plan-schema.ts";
import type { Plan, PlanStep } from "../../../faults/model/plan.ts";
import {
  checkAims,
  type Scenarios,
  selectScenarios,
  unknownScenario,
} from "../../../faults/selection.ts";
import { stepNameOf, unsupportedScenariosOf } from "../../../faults/target-limits.ts";
import type { TargetInfo } from "../../../faults/model/fault-target.ts";
import type { Situation } from "../../../faults/model/types.ts";
import { schemasOf } from "../option-table/schema-kit.ts";
import { RUN_OPTIONS } from "../option-table/run.ts";
import type { RunOptions } from "../options/options.ts";
import { withRepetitions } from "./failed-steps.ts";
import { checkPortPlaceholder, jobCountOf, newJob, sampleJob } from "../options/placeholders.ts";
import {
  isService,
  mainCommandOf,
  processesOf,
  targetsOf,
} from "../../application/processes/spec.ts";
import { type Description, descriptionOf, situationOf } from "./description.ts";
import type { AuditOptions } from "../../../audit/checks/results/types.ts";
import type { Reporter, Shard } from "../../../audit/report/model/reporter.ts";
import type { KnownEntry } from "../../../timeline/known-entry.ts";

/** The faults of a run: a plan that is played once, or rounds of scenarios, whose names may be those of sets. */
export type Schedule =
  /** With the option `lastFailed`, `plan` repeats the steps of `failedPlan`. */
  | { readonly kind: "plan"; readonly plan: Plan; readonly failedPlan?: Plan }
  | { readonly kind: "rounds"; readonly names: readonly string[]; readonly seed: number };

/** The parsed options of a run. Its description is that of a sample job, until `configOfJob` has replaced it. */
export interface RunConfig extends Description {
  /** The options as they were given, with `{job}` and `{port}`. Only `configOfJob` and the saving of a run read them. */
  readonly given: RunOptions;
  /** The command that stands for the application in a report. It may have secrets. */
  readonly command: readonly string[];
  /** The max number of trials at a time. */
  readonly jobCount: number;
  readonly shard: Shard | undefined;
  /** The target as the options name it. The cluster knows more once it has started, such as its version. */
  readonly target: TargetInfo;
  /** The names of the scenarios that the target cannot do. */
  readonly unsupportedScenarios: readonly string[];
  readonly scenarios: Scenarios;
  readonly schedule: Schedule;
  /** Whether each pause lasts until all input has reached the sink, as `Plan.catchUp` asks of a service. */
  readonly catchUp: boolean;
  readonly situation: Situation;
  readonly durationMs: number;
  readonly startTimeoutMs: number;
  readonly commandTimeoutMs: number;
  /** Null to derive it from the timeouts of the application's clients. */
  readonly recoveryTimeoutMs: number | null;
  readonly outageMs: number | undefined;
  /** The names of the scenarios to leave out. */
  readonly skip: readonly string[];
  /** Whether the faults are to reach every server that the application calls, because the user has not named them. */
  readonly coversServers: boolean;
  /** Whether to play no further fault once the sinks show harm. */
  readonly bails: boolean;
  readonly audit: AuditOptions;
  readonly known: readonly KnownEntry[];
  /** The sinks as `known` names them, with `{job}` and `{port}`. */
  readonly givenSinks: readonly string[];
  /** The directory in which the run is saved, if any. */
  readonly reportPath: string | undefined;
  readonly reporters: readonly Reporter[];
  readonly signal: AbortSignal;
}

// The compiler checks each schema of the table against `RunOptions`.
const schema = (input(schemasOf(RUN_OPTIONS)) as z.ZodType<RunOptions>)
  .refine((options) => (options.command ?? options.processes ?? options.compose) !== undefined, {
    error: "there is no application to run. Pass command, processes or compose.",
  })
  .refine((options) => options.command === undefined || options.processes === undefined, {
    error: "command and processes exclude each other. Pass only one of them.",
  })
  .refine(
    (options) =>
      options.compose !== undefined ||
      options.processes === undefined ||
      processesOf(options).some(([, { driver }]) => driver !== true),
    { error: "processes must have a process that is not a driver, or stand beside compose." },
  )
  .refine((options) => options.services === undefined || options.compose !== undefined, {
    error: "services gives roles to the services of a Compose file. Pass compose, or remove it.",
  })
  .refine((options) => options.instances === undefined || options.processes === undefined, {
    error: "instances applies only to command. Set the instances of each process instead.",
  })
  .refine((options) => options.service !== false || !isService(options), {
    error: "feed, instances and processes describe a service. Remove service: false.",
  })
  .refine((options) => options.repeat !== true || !isService(options), {
    error:
      "repeat is for a command that ends by itself, but service, feed, instances and processes describe a service. Remove one of them.",
  })
  .refine(({ plan, faults }) => plan === undefined || faults === undefined, {
    error: "plan and faults exclude each other. Pass only one of them.",
  })
  .refine(({ plan, seed }) => plan === undefined || seed === undefined, {
    error: "seed has no effect on a plan, whose steps have their own. Remove one of them.",
  })
  .refine(({ plan, shard }) => plan === undefined || shard === undefined, {
    error: "shard cannot split a plan, whose steps depend on each other. Remove one of them.",
  })
  .refine(({ ledger }) => ledger !== false, {
    error: "the audit needs the ledger, in which the nodes record requests. Remove ledger: false.",
  });

/** Checks the shape of the options. Throws INVALID_ARGUMENT with a message that starts with `subject`. */
export function checkOptions(subject: string, options: unknown): asserts options is RunOptions {
  parse(subject, schema, options);
}

/** Throws INVALID_ARGUMENT if an option or the plan is invalid. */
export function configOf(options: RunOptions): RunConfig {
  checkOptions("run", options);
  checkPortPlaceholder(options);
  const description = descriptionOf(options, sampleJob());
  const { application, dependencies } = description;
  const target = targetOf(options);
  const audit = { failOn: options.failOn, guarantee: options.guarantee, allow: options.allow };
  const situation = situationOf(description, audit);
  const scenarios = new Map([...BUILT_IN_SCENARIOS, ...Object.entries(options.scenarios ?? {})]);
  const schedule = scheduleOf(options, application);
  // This only validates the names. The members of a set depend on the application's traffic.
  if (schedule.kind === "rounds") selectScenarios(schedule.names, scenarios, situation);
  const requested = requestedStepsOf({ schedule, scenarios });
  const skip = options.skip?.map(reportedNameOf) ?? [];
  checkSkip(skip, scenarios, requested.map(stepNameOf));
  const programs = targetsOf(application).map(({ name }) => name);
  // A Compose project reveals its services later.
  if (application.compose === null)
    checkAims(requested, { scenarios, situation, dependencies, programs });
  return {
    ...description,
    given: options,
    command: mainCommandOf(options),
    jobCount: jobCountOf(options),
    shard: options.shard,
    target,
    unsupportedScenarios: unsupportedScenariosOf(target.kind, scenarios),
    scenarios,
    schedule,
    catchUp: catchesUp(schedule, situation),
    situation,
    durationMs: options.durationMs ?? 0,
    startTimeoutMs: options.startTimeoutMs ?? RUN_OPTIONS.startTimeoutMs.default,
    commandTimeoutMs: options.commandTimeoutMs ?? RUN_OPTIONS.commandTimeoutMs.default,
    recoveryTimeoutMs: options.recoveryTimeoutMs ?? null,
    outageMs: options.outageMs,
    skip,
    coversServers: coversServers(schedule),
    bails: options.bail === true,
    audit,
    ...knownOf(options),
    reportPath: options.report,
    reporters: options.reporters ?? [],
    signal: options.signal ?? new AbortController().signal,
  };
}

/** Resolves with the configuration of one trial of a job, which is counted from 1. */
export async function configOfJob(config: RunConfig, number: number): Promise<RunConfig> {
  return { ...config, ...descriptionOf(config.given, await newJob(number, config.given)) };
}

/** Returns the steps that the user has asked for by name, and not through a set. */
export function requestedStepsOf({
  schedule,
  scenarios,
}: Pick<RunConfig, "schedule" | "scenarios">): readonly PlanStep[] {
  if (schedule.kind === "plan") return schedule.plan.steps;
  return schedule.names.filter((name) => scenarios.has(name)).map((scenario) => ({ scenario }));
}

/** Throws INVALID_ARGUMENT if the option `skip` has an unknown name, or one that is also `requested`. */
export function checkSkip(
  skip: readonly string[],
  scenarios: Scenarios,
  requested: readonly string[],
): void {
  for (const name of skip) {
    if (!scenarios.has(name)) throw unknownScenario(name, "--skip", scenarios);
    if (requested.includes(name))
      throw invalid(
        `--skip leaves out ${name}, but --faults or the plan names it. Remove it from one of them.`,
      );
  }
}

/** Reads a JSON file. Throws INVALID_ARGUMENT with a message that ends in `remedy`. */
export function readJsonFile(file: string, remedy: string): unknown {
  try {
    return JSON.parse(new TextDecoder("utf-8", { fatal: true }).decode(readFileSync(file)));
  } catch (cause) {
    const problem =
      cause instanceof SyntaxError ? `${file} is not valid JSON` : `Cannot read ${file}`;
    // V8 quotes the text around an unexpected token, which may be a password.
    throw invalid(`${problem} (${messageOf(cause).replace(/, (\.{3})?".*/s, "")}). ${remedy}`);
  }
}

function knownOf(options: RunOptions) {
  return { known: options.known ?? [], givenSinks: sinkNamesOf(options) };
}

/** A command may keep its output until it ends. */
function catchesUp(schedule: Schedule, { isService }: Situation): boolean {
  return isService && schedule.kind === "plan" && schedule.plan.catchUp === true;
}

function scheduleOf(options: RunOptions, application: Description["application"]): Schedule {
  const { plan, faults, seed = RUN_OPTIONS.seed.default } = options;
  if (typeof plan === "string") {
    const value = readJsonFile(plan, "Pass a JSON file with a plan.");
    return { kind: "plan", plan: withOutage(parsePlan(plan, value), options) };
  }
  if (plan !== undefined) {
    const parsed = parsePlan("run: plan", plan);
    // A command that runs once may end before a step is repeated.
    const runsOn = application.isService || application.repeats;
    return options.lastFailed === true
      ? { kind: "plan", plan: runsOn ? withRepetitions(parsed) : parsed, failedPlan: parsed }
      : { kind: "plan", plan: withOutage(parsed, options) };
  }
  return { kind: "rounds", names: faults?.map(reportedNameOf) ?? ["default"], seed };
}

function coversServers(schedule: Schedule): boolean {
  return (
    schedule.kind === "rounds" &&
    ["default", "quick", "all"].some((set) => schedule.names.includes(set))
  );
}

/** Gives the option `outageMs` to the scenarios that have no value of their own. */
function withOutage(plan: Plan, { outageMs }: RunOptions): Plan {
  if (outageMs === undefined) return plan;
  const steps = plan.steps.map((step) =>
    "scenario" in step ? { ...step, outageMs: step.outageMs ?? outageMs } : step,
  );
  return { ...plan, steps };
}

function invalid(message: string, cause?: unknown): ClusterError {
  return new ClusterError("INVALID_ARGUMENT", message, { cause });
}
