// Turns the options of an exploration into its configuration.
import { createHash } from "node:crypto";
import { accessSync, constants, readFileSync, statSync } from "node:fs";
import { resolve } from "node:path";
import * as z from "zod";
import type { CodedDoubt } from "../../../audit/checks/findings/doubt.ts";
import { describeLimit } from "../../../audit/report/summary/target-text.ts";
import { parse } from "../../../client/validate.ts";
import type { Reporter } from "../../../audit/report/model/reporter.ts";
import { PLAN_VERSION } from "../../../faults/model/plan.ts";
import { reportedNameOf } from "../../../faults/combinations/table.ts";
import { unknownScenario } from "../../../faults/selection.ts";
import { limitOf } from "../../../faults/target-limits.ts";
import { checkOptions, checkSkip, configOf, type RunConfig } from "../config/config.ts";
import type { RunOptions } from "../options/options.ts";
import { processesOf } from "../../application/processes/spec.ts";
import { Redactor } from "../secrets/secrets.ts";
import { SCHEMA_KIT, schemasOf } from "../option-table/schema-kit.ts";
import { EXPLORE_OPTIONS } from "./option-table.ts";
import type { ExploreOptions } from "./options.ts";
import { stepsOfOutcome } from "../../outcomes/catalogue.ts";
import { isRequestName } from "./selection.ts";
import type { Fingerprint, Settings } from "./state.ts";

/** A larger file is data rather than a program. */
const MAX_HASHED_BYTES = 512 * 1024 ** 2;

export interface ExploreConfig {
  /** The configuration that all runs share. */
  readonly run: RunConfig;
  readonly settings: Settings;
  readonly fingerprint: Fingerprint;
  /** Why the target cannot do a fault that the option `faults` names, or null. */
  readonly unsupported: CodedDoubt | null;
  readonly budgetMs: number;
  readonly bail: boolean;
  readonly reporters: readonly Reporter[];
  readonly signal: AbortSignal;
}

const excluded = (remedy: string) =>
  z.undefined(`is not an option of an exploration. ${remedy}`).optional();
const schema = z.looseObject({
  ...schemasOf(EXPLORE_OPTIONS),
  report: EXPLORE_OPTIONS.report.type.schema(SCHEMA_KIT),
  cwd: excluded("Start it in that directory instead"),
  plan: excluded("Pass it to run instead"),
  lastFailed: excluded("Replay one of its failures instead"),
  durationMs: excluded("Use budgetMs instead"),
  stdio: excluded("Read evidence/output.log of a failure instead"),
});

/** Throws INVALID_ARGUMENT if an option is invalid. */
export function exploreConfigOf(options: ExploreOptions): ExploreConfig {
  parse("explore", schema, options);
  const {
    faults: given,
    budgetMs = EXPLORE_OPTIONS.budgetMs.default,
    jobs,
    depth = EXPLORE_OPTIONS.depth.default,
    shard,
    bail = false,
    seed = 1,
    ...rest
  } = options;
  const {
    report: _report,
    fresh: _fresh,
    reporters = [],
    signal = new AbortController().signal,
    ...shared
  } = rest;
  // The schema of a run checks the reporters and the signal too.
  checkOptions("explore", { ...shared, jobs, shard, reporters, signal });
  const run = configOf({
    ...shared,
    jobs,
    plan: { version: PLAN_VERSION, catchUp: true, steps: [] },
  });
  const faults = given?.map(reportedNameOf);
  checkNames(faults ?? [], run);
  return {
    run: { ...run, coversServers: faults === undefined },
    settings: {
      depth,
      names: faults ?? null,
      shard: shard ?? null,
      seed,
      outageMs: shared.outageMs,
      skip: shared.skip,
    },
    fingerprint: fingerprintOf(shared, run, seed),
    unsupported: unsupportedDoubtOf(faults ?? [], run),
    budgetMs,
    bail,
    reporters,
    signal,
  };
}

function checkNames(faults: readonly string[], { skip, scenarios }: RunConfig): void {
  checkSkip(skip, scenarios, faults);
  const unknown = faults.find((name) => !scenarios.has(name) && !isRequestName(name));
  if (unknown === undefined) return;
  const others = [
    "an API such as OffsetCommit",
    "an outcome such as lost-response or NOT_COORDINATOR",
  ];
  throw unknownScenario(unknown, "--faults", scenarios, others);
}

/** An outcome counts only if the target can cause it for no request at all. */
function unsupportedDoubtOf(requested: readonly string[], run: RunConfig): CodedDoubt | null {
  const { target, scenarios } = run;
  const limits = requested.flatMap((name) => {
    const steps = scenarios.has(name) ? [{ scenario: name }] : stepsOfOutcome(name);
    const all = steps.map((step) => limitOf(target.kind, [step], scenarios));
    return all[0] && !all.includes(null) ? { name, missing: all[0].missing } : [];
  });
  if (limits.length === 0) return null;
  const names = limits.map(({ name }) => name);
  const missing = [...new Set(limits.flatMap((each) => each.missing))];
  return {
    code: "unsupported-faults",
    error: describeLimit(target, { names, missing }),
    origin: "option",
  };
}

function fingerprintOf(options: RunOptions, run: RunConfig, seed: number): Fingerprint {
  const { feed, accepted, sinks } = run.delivery;
  const outputs = [feed, accepted, ...sinks].flatMap((each) => each?.path ?? []);
  const { redact } = run.redactor;
  const paths = [
    ...(options.compose ?? []),
    ...processesOf(options).flatMap(([, { command }]) => command),
  ].filter(
    (path) => isProgramFile(path) && !outputs.includes(resolve(path)) && redact(path) === path,
  );
  const target = options.target === "holdfast" ? undefined : options.target;
  // Even a hash would expose a secret to guessing. Each value gets a line, because the redactor may hide the rest of one.
  const text = JSON.stringify(
    { ...options, target, seed },
    (key, value: unknown) =>
      key === "users" && !Array.isArray(value) ? Object.keys(value ?? {}) : withSortedKeys(value),
    1,
  );
  return {
    options: hashOf(new Redactor([options], {}).redact(text)),
    files: Object.fromEntries(paths.map((path) => [path, hashOf(readFileSync(path))])),
  };
}

/** Returns a fingerprint without the files that have changed since it was taken. */
export function withoutChangedFiles({ options, files }: Fingerprint): Fingerprint {
  const unchanged = Object.entries(files).filter(
    ([path, hash]) => isProgramFile(path) && hashOf(readFileSync(path)) === hash,
  );
  return { options, files: Object.fromEntries(unchanged) };
}

function isProgramFile(path: string): boolean {
  try {
    accessSync(path, constants.R_OK);
    const stats = statSync(path);
    return stats.isFile() && stats.size <= MAX_HASHED_BYTES;
  } catch {
    // Most arguments are not paths at all.
    return false;
  }
}

function withSortedKeys(value: unknown): unknown {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return value;
  return Object.fromEntries(Object.entries(value).sort(([a], [b]) => a.localeCompare(b)));
}

function hashOf(content: string | Buffer): string {
  return createHash("sha256").update(content).digest("hex");
}
