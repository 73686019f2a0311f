// holdfast.yaml: its schema and its reader. docs/testing/run.md describes it.
import { existsSync, readFileSync } from "node:fs";
import { LineCounter, parseDocument } from "yaml";
import * as z from "zod";
import { FINDING_KINDS, GUARANTEES } from "../../harness/checks/types.ts";
import { input, oneOf } from "../../base/schema-builders.ts";
import { ClusterError, messageOf } from "../../client/errors.ts";
import { parse } from "../../client/validate.ts";
import { SHELL } from "../../harness/application/execution/process-tree.ts";
import { clusterSpec } from "../../harness/control/api/schemas.ts";
import { SASL_MECHANISMS } from "../../harness/control/api/security-names.ts";
import { collectTopic } from "../common/arguments.ts";
import type { RunFlags } from "./flags.ts";
import { DURATION_PATTERN, parseDuration, parseSize, SIZE_PATTERN } from "./quantities.ts";

const DEFAULT_FILE = "holdfast.yaml";
const DURATION = 'must be a time such as 90s, 5m or 1h, or "unlimited"';
const SIZE = "must be a size such as 4096, 64KiB or 2GiB";

const text = z.string().min(1, "must not be empty");
const template = z.string("must be a string; put a template that has braces in quotes");
const scalar = z.union([z.string(), z.number(), z.boolean()], "must be a string").transform(String);
const variables = z.record(z.string(), scalar);
const duration = converted(
  z.union([z.number().positive(DURATION), z.string().regex(DURATION_PATTERN, DURATION)], DURATION),
  (value) => parseDuration(String(value)),
);
const size = converted(
  z.union([z.int().min(0, SIZE), z.string().regex(SIZE_PATTERN, SIZE)], SIZE),
  (value) => parseSize(String(value)),
);
const command = z
  .union(
    [text, z.array(scalar).min(1)],
    'must be a shell command, or a list of a program and its arguments; put "{brokers}" in quotes',
  )
  .transform((value) => (typeof value === "string" ? [...SHELL, value] : value))
  .describe("A list of a program and its arguments, or a shell command. {brokers} is replaced.");
const instances = z.int().min(1).describe("The number of copies, each with HOLDFAST_INSTANCE");

const processSchema = input({
  command,
  env: variables.optional().describe("Variables to add to its environment"),
  instances: instances.optional(),
  ready: text
    .optional()
    .describe("How to tell that it is ready: an HTTP URL, tcp:PORT, stdout:REGEX or exec:COMMAND"),
  driver: z.boolean().optional().describe("Whether it only supplies input, and gets no faults"),
});

const { profile, config, topics, host, advertise, security } = clusterSpec.shape;

/** The keys are the flags of `holdfast run`, and `command`, `processes` and `env`. */
const schema = input({
  command,
  processes: z.record(z.string(), processSchema).describe("Instead of command: processes by name"),
  compose: listOf(text).describe("Instead of command: the Compose files of the application"),
  env: variables.describe("Variables to add to the environment of all processes"),
  instances,
  service: z.boolean().describe("Whether the command runs until it is stopped"),
  repeat: z.boolean().describe("Whether to run a short command again until the plan is complete"),
  reset: text.describe("A shell command that clears outside state before the run"),
  feed: text.describe(
    "Where to supply input: topic:NAME, an HTTP URL, file:PATH, stdin or tcp:PORT",
  ),
  key: template.describe("The template of an input's key, with {id}"),
  value: template.describe("The template of an input's value, with {id}"),
  header: variables.describe("The templates of an input's headers, by name"),
  rate: z.number().positive().describe("Inputs per second"),
  accepted: text.describe("Instead of feed, the accepted ids: stdout:REGEX or file:PATH"),
  expect: listOf(text).describe(
    "Where each id must arrive: topic:NAME, file:PATH, stdout:REGEX, exec:COMMAND or an HTTP URL",
  ),
  guarantee: listOf(oneOf("guarantee", GUARANTEES)).describe("What the application promises"),
  faults: listOf(text).describe("The scenarios to inject"),
  skip: listOf(text).describe("The scenarios to leave out, because you accept their risk"),
  plan: text.describe("A JSON file with steps to play instead of faults"),
  scenario: listOf(text).describe("JavaScript modules with scenarios of your own"),
  "scenario-timeout": duration.describe("How long a scenario of your own may take"),
  outage: duration.describe("How long the scenarios of a long outage last"),
  seed: z.int().describe("Chooses the fault plan"),
  duration: duration.describe("Adds rounds of faults until this time has passed"),
  "start-timeout": duration.describe("How long the application may take to start"),
  "recovery-timeout": duration.describe("How long it may make no progress on a healthy cluster"),
  timeout: duration.describe("How long a command that is not a service may run after the recovery"),
  target: text.describe("The brokers: holdfast, kafka, or the HOST:PORT of a running cluster"),
  "kafka-home": text.describe("For the target kafka, an Apache Kafka installation"),
  "kafka-version": z
    .string("must be a full version, such as 3.9.1")
    .describe("For the target kafka, the version to download"),
  "command-config": text.describe(
    "For the target HOST:PORT, a Java client's properties file with the TLS and SASL configs",
  ),
  profile: profile.describe("With kafka: no fsync, and failover as in Apache Kafka"),
  config: config.describe("Broker configs by their Kafka names"),
  topic: converted(
    z.union(
      [text, z.array(text), topics.unwrap()],
      "must be a list of NAME[:PARTITIONS], or a map",
    ),
    (value) =>
      typeof value === "string" || Array.isArray(value)
        ? Object.fromEntries([value].flat().flatMap((each) => Object.entries(collectTopic(each))))
        : value,
  ).describe("Topics to create: a list of NAME[:PARTITIONS], or options by name"),
  "data-dir": text.describe("The directory in which to keep the cluster's data and logs"),
  "base-port": z.int().min(0).max(65_535).describe("The client port of the first node"),
  host: host.describe("The address on which brokers accept clients"),
  advertise,
  tls: z.boolean().describe("Whether to require TLS"),
  "mutual-tls": z.boolean().describe("Whether to require TLS and a client certificate"),
  sasl: oneOf("mechanism", SASL_MECHANISMS).describe("The SASL mechanism to require"),
  security: security.describe("The tls, sasl, users and acls of the cluster"),
  "fail-on": listOf(oneOf("kind of finding", FINDING_KINDS)).describe("Findings that are errors"),
  report: text.describe("The directory for the report and the saved run"),
  "max-evidence": size.describe("Save the evidence only up to this size"),
}).partial();

/** Returns the JSON Schema of holdfast.yaml, which the package ships as config/holdfast.schema.json. */
export function runFileJsonSchema(): object {
  return { title: DEFAULT_FILE, ...z.toJSONSchema(schema, { io: "input", target: "draft-7" }) };
}

/** Returns the given path, or else that of holdfast.yaml if the working directory has one. */
export function findRunFile(given: string | undefined): string | undefined {
  return given ?? (existsSync(DEFAULT_FILE) ? DEFAULT_FILE : undefined);
}

/** Returns the values of a file as those of flags. Throws INVALID_ARGUMENT. */
export function readRunFile(path: string): RunFlags {
  const values = parse(path, schema, readYaml(path) ?? {});
  return Object.fromEntries(
    Object.entries(values).map(([key, value]) => [
      key.replace(/-(.)/g, (_match, letter: string) => letter.toUpperCase()),
      value,
    ]),
  );
}

function readYaml(path: string): unknown {
  try {
    const lineCounter = new LineCounter();
    // A pretty error quotes the file, which may hold passwords.
    const options = { lineCounter, prettyErrors: false, merge: true, logLevel: "error" } as const;
    const document = parseDocument(readFileSync(path, "utf8"), options);
    const [error] = document.errors;
    if (error === undefined) return document.toJS();
    throw new SyntaxError(`line ${lineCounter.linePos(error.pos[0]).line}: ${error.message}`);
  } catch (cause) {
    const message = `Cannot read ${path} (${messageOf(cause)}). Correct it, or pass another file with --file.`;
    throw new ClusterError("INVALID_ARGUMENT", message, { cause });
  }
}

/** A list, or its only element. */
function listOf<Item extends string>(item: z.ZodType<Item, Item>) {
  const error = ({ errors }: { readonly errors?: readonly (readonly z.core.$ZodIssue[])[] }) =>
    errors?.[0]?.[0]?.message;
  return z
    .union([item, z.array(item)], { error })
    .transform((value): Item[] => (typeof value === "string" ? [value] : value));
}

/** Converts a value with the parser of its flag. */
function converted<From, To>(from: z.ZodType<From>, convert: (value: From) => To) {
  return from.transform((value, context) => {
    try {
      return convert(value);
    } catch (error) {
      context.addIssue(messageOf(error));
      return z.NEVER;
    }
  });
}
