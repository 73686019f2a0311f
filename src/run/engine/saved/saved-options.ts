// The file run.json: the format version of a saved run, and its options without secrets.
import * as z from "zod";
import type { Environment } from "../../application/processes/spec.ts";
import { ClusterError, messageOf } from "../../../client/errors.ts";
import { parse } from "../../../client/validate.ts";
import { readJsonFile, type RunConfig } from "../config/config.ts";
import { hiderOf } from "../secrets/hidden-options.ts";
import type { RunOptionDefinition } from "../option-table/definition.ts";
import { RUN_OPTIONS } from "../option-table/run.ts";

export const FORMAT = "holdfast-run";
/** The version of a saved run. Raise it when one build would misread the runs of another. */
const VERSION = 3;
export const REMEDY =
  "Pass the directory of a finished `holdfast run` (its --report), or run it again.";

/** The options that consist of fixed words, names and paths, which match a weak password only by chance. */
const WITHOUT_FREE_TEXT = new Set([
  "target",
  "cwd",
  "compose",
  "services",
  "profile",
  "security",
  "wireFormat",
  "guarantee",
  "failOn",
  "allow",
]);

/** Reads the options in a run.json. Throws INVALID_ARGUMENT if it is corrupt or of another version. */
export function readRunFile(path: string) {
  const value = readJsonFile(path, REMEDY);
  const header = z.object({ format: z.literal(FORMAT), version: z.int().min(1) });
  const { version } = withRemedy(() => parse(path, header, value));
  if (version !== VERSION) {
    const remedy = version > VERSION ? "Upgrade Holdfast." : "Run it again.";
    throw new ClusterError(
      "INVALID_ARGUMENT",
      `${path} has format version ${version}, but this Holdfast reads only version ${VERSION}. ${remedy}`,
    );
  }
  const body = z.object({
    options: z.looseObject({}),
    omitted: z.array(z.string()),
  });
  const { options, omitted } = withRemedy(() => parse(path, body, value));
  return { options: Object.fromEntries(Object.entries(options).map(decodeInfinity)), omitted };
}

/** Returns the content of run.json: the options that a replay needs. It keeps `{job}` and `{port}`. */
export function runFileOf({ given: options, redactor }: RunConfig, project: Environment) {
  const table: Readonly<Record<string, RunOptionDefinition>> = RUN_OPTIONS;
  const given = new Map<string, unknown>(Object.entries(options));
  const omitted: string[] = [];
  const saved = Object.fromEntries(
    Object.entries(table)
      .filter(([name]) => given.get(name) !== undefined)
      .map(([name, definition]) => [
        name,
        definition.save(given.get(name), (part) => omitted.push(name + part)),
      ]),
  );
  const hide = hiderOf(redactor.forTrial({}, project).redact, { ...process.env, ...options.env });
  const hidden = Object.entries(saved).map(([name, value]): [string, unknown] => [
    name,
    value === undefined || WITHOUT_FREE_TEXT.has(name)
      ? value
      : JSON.parse(JSON.stringify(value, encodeInfinity), (_, each: unknown) =>
          typeof each === "string" ? hide(each) : each,
        ),
  ]);
  return { format: FORMAT, version: VERSION, options: Object.fromEntries(hidden), omitted };
}

/** JSON has no Infinity, which the options for times accept. */
function encodeInfinity(_key: string, value: unknown): unknown {
  return value === Infinity ? "unlimited" : value;
}

function decodeInfinity([name, value]: [string, unknown]): [string, unknown] {
  return [name, name.endsWith("Ms") && value === "unlimited" ? Infinity : value];
}

/** Adds the remedy to a validation error. */
export function withRemedy<T>(read: () => T): T {
  try {
    return read();
  } catch (cause) {
    const message = `Cannot read the saved run (${messageOf(cause)}). ${REMEDY}`;
    throw new ClusterError("INVALID_ARGUMENT", message, { cause });
  }
}
