// The table of a run's options, in the sections of `holdfast run --help`. docs/internals/extending.md says how to add one.
import { PROFILES } from "../../../server/config/profiles.ts";
import { FINDING_KINDS, GUARANTEES } from "../../../audit/checks/results/types.ts";
import type { Plan } from "../../../faults/model/plan.ts";
import { SCENARIO_SETS } from "../../../faults/selection.ts";
import type { Scenario } from "../../../faults/model/types.ts";
import type { Reporter, Shard } from "../../../audit/report/model/reporter.ts";
import type { RunOptionDefinition } from "./definition.ts";
import * as save from "./saving.ts";
import type { RunOptions } from "../options/options.ts";
import type { SchemaKit } from "./schema-kit.ts";
import * as values from "./values.ts";
import { TARGET_KINDS } from "../../../timeline/target-traits.ts";

const MAX_JOBS = 64;

export const APPLICATION_OPTIONS = {
  command: {
    type: values.command,
    help: "A list of a program and its arguments, or a shell command. {brokers} is replaced.",
    overrides: ["processes"],
    save: save.asIs,
  },
  cwd: { type: values.directory, save: save.relativePath },
  processes: {
    type: values.processes,
    help: "Instead of command: processes by name",
    save: save.withoutEnv,
  },
  compose: {
    type: {
      ...values.texts,
      schema: (kit: SchemaKit) =>
        kit.z
          .array(values.text.schema(kit), 'must be a list of files, such as ["compose.yaml"]')
          .min(1),
    },
    flag: "--compose <file>",
    help: "Run this Compose file, alone or beside a command, and stand in for its Kafka service",
    save: save.asIs,
  },
  services: {
    type: values.serviceRoles,
    help: "The roles of Compose services by name, instead of the guessed ones",
    save: save.asIs,
  },
  env: {
    type: values.pairs,
    help: "Variables to add to the environment of all processes",
    save: save.withheld,
  },
  dependencies: {
    type: values.dependencies,
    flag: "--dependency <server>",
    help: "Also break a server that the application calls: the VARIABLE with its URL, or NAME=ADDRESS for {NAME}, {NAME.host} and {NAME.port}",
    save: save.withoutLogins,
  },
  schemaRegistry: {
    type: values.text,
    flag: "--schema-registry <url>",
    help: "Your own schema registry. The application gets its relay as {schema-registry} and SCHEMA_REGISTRY_URL",
    defaultHelp: "the cluster's",
    save: save.withoutLogin,
  },
  feed: {
    type: values.feed,
    flag: "--feed <source>",
    help: "Supply numbered input: topic:NAME, an HTTP URL, file:PATH, stdin or tcp:PORT",
    overrides: ["accepted"],
    save: save.publicFeed,
  },
  key: {
    type: values.template,
    flag: "--key <template>",
    help: "The key of an input, which may have {id}, or {key} for three updates per key",
    defaultHelp: "the id, or one key per partition if ordered",
    save: save.asIs,
  },
  value: {
    type: values.template,
    flag: "--value <template>",
    help: "The value of an input, with {id} or {uuid}, and optionally {now}",
    defaultHelp: '{"id":{id}}',
    save: save.asIs,
  },
  schema: {
    type: values.text,
    flag: "--schema <file>",
    help: "Encode the JSON of --value with a schema: FILE.avsc, FILE.proto, FILE.proto#Message or FILE.json",
    save: save.asIs,
  },
  keySchema: {
    type: values.text,
    flag: "--key-schema <file>",
    help: "Encode the JSON of --key with a schema",
    save: save.asIs,
  },
  wireFormat: {
    type: values.choiceOf("wire format", ["confluent", "plain"]),
    flag: "--wire-format <name>",
    help: "Whether an encoded key or value starts with the id of its schema in the registry",
    defaultHelp: "confluent for a topic",
    save: save.asIs,
  },
  headers: {
    type: values.headers,
    flag: "--header <name=template>",
    help: "A record header or HTTP header of an input",
    save: save.publicHeaders,
  },
  rate: {
    type: values.positiveNumber,
    flag: "--rate <count>",
    help: "Inputs per second",
    defaultHelp: "10",
    save: save.asIs,
  },
  acceptedBody: {
    type: values.text,
    flag: "--accepted-body <regex>",
    help: "What the body of a 2xx response must have to accept an input",
    save: save.asIs,
  },
  accepted: {
    type: values.text,
    flag: "--accepted <from>",
    help: "Instead of --feed, the ids that the application has accepted: stdout:REGEX or file:PATH",
    overrides: [
      "feed",
      "key",
      "value",
      "schema",
      "keySchema",
      "wireFormat",
      "headers",
      "rate",
      "acceptedBody",
      "check",
    ],
    save: save.asIs,
  },
  expect: {
    type: values.texts,
    flag: "--expect <sink>",
    help: "Where each id must arrive: topic:NAME, file:PATH, stdout:REGEX, exec:COMMAND, webhook:VARIABLE or an HTTP URL",
    save: save.asIs,
  },
  orExpect: {
    type: values.texts,
    flag: "--or-expect <sink>",
    help: "Where an id may arrive instead, such as a dead letter topic",
    save: save.asIs,
  },
  idAt: {
    type: values.idLocations,
    flag: "--id-at <location>",
    help: "Where an output has its id: a JSON Pointer, column:NUMBER or pattern:REGEX, for all sinks or for each",
    save: save.asIs,
  },
  outputsPerInput: {
    type: values.outputCounts,
    flag: "--outputs-per-input <count>",
    help: 'How many different outputs an input has, or "varies", for all of --expect or for each',
    defaultHelp: "as in the baseline",
    save: save.asIs,
  },
  check: {
    type: values.text,
    flag: "--check <command>",
    help: "For an aggregate: a command that reads the inputs as JSON lines on stdin, and exits 0 if the output is right",
    save: save.asIs,
  },
  guarantee: {
    type: values.namesOf("guarantee", GUARANTEES),
    flag: "--guarantee <list>",
    help: "What the application promises: at-least-once, exactly-once (duplicates fail), ordered (reordering fails), idempotent (an input that is sent twice arrives once), skips-invalid (stopping at an invalid record fails)",
    defaultHelp: "at-least-once",
    save: save.asIs,
  },
  instances: {
    type: values.instanceCount,
    flag: "--instances <count>",
    help: "Copies of the command, each with HOLDFAST_INSTANCE",
    save: save.asIs,
  },
  service: {
    type: values.boolean,
    flag: "--service",
    help: "The command runs until it is stopped, and may be restarted; implied by --feed and --instances",
    save: save.asIs,
  },
  repeat: {
    type: values.boolean,
    flag: "--repeat",
    help: "Run a short command again until the plan is complete",
    save: save.asIs,
  },
  reset: {
    type: values.text,
    flag: "--reset <command>",
    help: "A shell command that clears outside state before the run",
    save: save.asIs,
  },
  setup: {
    type: values.setup,
    help: "HTTP requests and shell commands to run when the application is ready, before any input",
    save: save.withheld,
  },
  stdio: {
    type: values.choiceOf("stdio", ["pipe", "stdin", "inherit", "stderr"]),
    save: save.never,
  },
};

/** The options that choose the plan. An exploration has its own instead, and a replay has the saved plan. */
export const PLAN_OPTIONS = {
  faults: {
    type: values.names,
    flag: "--faults <names>",
    help: `The steps to play: STATE/FAULT, the names in docs/testing/scenarios.md, or a set: ${[...SCENARIO_SETS.keys()].join(", ")}`,
    defaultHelp: "default",
    overrides: ["plan"],
    save: save.never,
  },
  plan: {
    type: {
      schema: (kit: SchemaKit) =>
        kit.z.union(
          [values.text.schema(kit), values.objectOf<Plan>(kit)],
          "must be a plan, or the path of a JSON file",
        ),
      file: values.text.schema,
    },
    flag: "--plan <file>",
    help: "Play the steps of this JSON file once, instead of rounds of --faults",
    overrides: ["faults", "seed"],
    save: save.never,
  },
  seed: {
    type: values.integer,
    flag: "--seed <seed>",
    help: "Chooses the details of the steps, and the order of further rounds",
    default: 1,
    overrides: ["plan"],
    save: save.never,
  },
  durationMs: {
    type: values.duration,
    flag: "--duration <time>",
    help: "Add rounds of faults for this long, such as 90s, 5m or unlimited",
    defaultHelp: "one round",
    save: save.asIs,
  },
  // It is no key of holdfast.yaml, where it would narrow every run. The command `run` adds its flag.
  lastFailed: { type: values.boolean, save: save.never },
  bail: {
    type: values.boolean,
    flag: "--bail",
    help: "Play no further fault after the first failure",
    save: save.never,
  },
};

/** The time limits of a run. They depend on the speed of the machine, so a replay takes them too. */
export const TIME_LIMIT_OPTIONS = {
  startTimeoutMs: {
    type: values.duration,
    flag: "--start-timeout <time>",
    help: "How long the application may take to be ready and to send a request",
    default: 60_000,
    save: save.asIs,
  },
  recoveryTimeoutMs: {
    type: values.duration,
    flag: "--recovery-timeout <time>",
    help: "How long it may make no progress on a healthy cluster",
    defaultHelp: "90s, or more if its timeouts or delays need it",
    save: save.asIs,
  },
  commandTimeoutMs: {
    type: values.duration,
    flag: "--timeout <time>",
    help: "How long a command that is not a service may run on after the recovery",
    default: 60_000,
    save: save.asIs,
  },
};

export const FAULT_OPTIONS = {
  jobs: {
    type: {
      schema: ({ z }: SchemaKit) => z.int().min(1).max(MAX_JOBS),
      parse: (text: string) =>
        /^[1-9]\d*$/.test(text) ? Number(text) : values.fail("Expected an integer above 0."),
    },
    flag: "--jobs <count>",
    help: "Clusters at a time, each with its own copy of the application, in which {job} and {port} are replaced",
    defaultHelp: "1",
    save: save.never,
  },
  shard: {
    type: {
      schema: ({ z, input }: SchemaKit) =>
        input({ index: z.int().min(1), count: z.int().min(1) }).refine(
          ({ index, count }) => index <= count,
          "the index must not exceed the count",
        ),
      parse: parseShard,
    },
    flag: "--shard <I/N>",
    help: "Play only shard I of N, counted from 1; holdfast merge combines the shards",
    save: save.never,
  },
  skip: {
    type: values.names,
    flag: "--skip <scenarios>",
    help: "The scenarios to leave out, because you accept their risk",
    save: save.asIs,
  },
  outageMs: {
    type: {
      ...values.duration,
      schema: ({ z }: SchemaKit) =>
        z.int32("must be a whole number of milliseconds, below 24 days").min(0),
    },
    flag: "--outage <time>",
    help: "How long each output is down, unless the application gives up an input sooner",
    defaultHelp: "35s",
    save: save.asIs,
  },
  scenarios: {
    type: { schema: (kit: SchemaKit) => values.objectOf<Record<string, Scenario>>(kit) },
    save: save.withheld,
  },
  ...TIME_LIMIT_OPTIONS,
};

/** The options that choose the brokers. */
export const TARGET_OPTIONS = {
  target: {
    type: values.choiceOf("target", TARGET_KINDS),
    flag: "--target <target>",
    help: "The brokers: Holdfast's own, or three Apache Kafka nodes, which need Java",
    defaultHelp: "holdfast",
    save: save.asIs,
  },
  kafkaHome: {
    type: values.text,
    flag: "--kafka-home <directory>",
    help: "For --target kafka, an Apache Kafka installation",
    defaultHelp: "download it from Maven",
    overrides: ["kafkaVersion"],
    save: save.asIs,
  },
  kafkaVersion: {
    type: {
      ...values.text,
      file: ({ z }: SchemaKit) => z.string("must be a full version, such as 3.9.1"),
    },
    flag: "--kafka-version <version>",
    help: "For --target kafka, the version to download: 4.4.0 (default), 4.3.1 or 3.9.1. For another, use --kafka-home",
    overrides: ["kafkaHome"],
    save: save.asIs,
  },
};

export const CLUSTER_OPTIONS = {
  profile: {
    type: values.choiceOf("profile", PROFILES),
    flag: "--profile <name>",
    help: "With kafka: no fsync, min ISR 1, and failover as in Apache Kafka",
    default: "durable" as const,
    save: save.asIs,
  },
  security: {
    type: values.secretObjectOf(({ cluster }) => cluster.security.unwrap()),
    flag: "--security <file>",
    help: "The tls, sasl, users and acls of the cluster; the flag takes a JSON file",
    save: save.withoutPasswords,
  },
  config: {
    type: values.mapOf(({ cluster }) => cluster.config.unwrap()),
    flag: "--config <key=value>",
    help: "Set a broker config",
    save: save.publicConfig,
  },
  topics: {
    type: values.topics,
    flag: "--topic <name[:partitions]>",
    help: "Create a topic",
    save: save.asIs,
  },
  groups: {
    type: values.groups,
    flag: "--group <name:key=value>",
    help: "Set a config of a group, such as workers:share.auto.offset.reset=earliest",
    save: save.asIs,
  },
  dataDir: {
    type: values.text,
    flag: "--data-dir <directory>",
    help: "Keep the cluster's data and logs in this directory",
    defaultHelp: "a temporary one",
    save: save.withheld,
  },
  basePort: {
    type: {
      ...values.integer,
      schema: ({ cluster }: SchemaKit) => cluster.basePort.unwrap(),
      file: ({ z }: SchemaKit) => z.int().min(0).max(65_535),
    },
    flag: "--base-port <port>",
    help: "Client port of the first node; each further node adds 100",
    defaultHelp: "free ports",
    save: save.asIs,
  },
  host: {
    type: values.text,
    flag: "--host <host>",
    help: "The address on which brokers accept clients",
    defaultHelp: "127.0.0.1",
    save: save.asIs,
  },
  advertise: {
    type: values.mapOf(({ cluster }) => cluster.advertise.unwrap()),
    flag: "--advertise <id=host:port>",
    help: "The address that a broker advertises to clients",
    save: save.asIs,
  },
  schemaRegistryPort: {
    type: {
      ...values.integer,
      schema: ({ cluster }: SchemaKit) => cluster.schemaRegistryPort.unwrap(),
    },
    flag: "--schema-registry-port <port>",
    help: "The port on which clients reach the schema registry",
    defaultHelp: "a free one",
    save: save.asIs,
  },
  nodes: {
    type: { schema: ({ cluster }: SchemaKit) => cluster.nodes.unwrap() },
    save: save.publicNodes,
  },
  control: {
    type: { schema: ({ cluster }: SchemaKit) => cluster.control.unwrap() },
    save: save.withheld,
  },
  ledger: {
    type: { schema: ({ cluster }: SchemaKit) => cluster.ledger.unwrap() },
    save: save.asIs,
  },
  timeoutMs: {
    type: { schema: ({ cluster }: SchemaKit) => cluster.timeoutMs.unwrap() },
    save: save.asIs,
  },
};

export const REPORT_OPTIONS = {
  failOn: {
    type: values.namesOf("kind of finding", FINDING_KINDS),
    flag: "--fail-on <kinds>",
    help: `Treat these kinds of finding as errors: ${FINDING_KINDS.join(", ")}`,
    save: save.asIs,
  },
  allow: {
    type: values.allowEntries,
    flag: "--allow <risks>",
    help: "Accept these untested risks, each as CODE or CODE:SUBJECT, such as acks-below-all:metrics",
    save: save.asIs,
  },
  known: {
    type: values.knownEntries,
    help: "Known findings that do not fail the run. The summary prints the entry for each error.",
    save: save.asIs,
  },
  report: {
    type: values.text,
    flag: "--report <directory>",
    help: "Where to write report.html, report.json, report.md and junit.xml, and to save the run",
    /** Only of the CLI. The library writes nothing by default. */
    default: "holdfast-report",
    save: save.never,
  },
  maxEvidenceBytes: {
    type: values.size,
    flag: "--max-evidence <size>",
    help: "Save the evidence only up to this size, such as 1GiB or 0",
    default: 256 * 1024 ** 2,
    save: save.asIs,
  },
  reporters: {
    type: {
      schema: (kit: SchemaKit) =>
        kit.z.array(values.objectOf<Reporter>(kit, "must be an object with methods such as onEnd")),
    },
    save: save.never,
  },
  signal: {
    type: {
      schema: ({ z }: SchemaKit) => z.instanceof(AbortSignal, { error: "must be an AbortSignal" }),
    },
    save: save.never,
  },
};

/** All options of a run. The compiler rejects an option of `RunOptions` that is missing here, or has another type. */
export const RUN_OPTIONS = {
  ...APPLICATION_OPTIONS,
  ...PLAN_OPTIONS,
  ...FAULT_OPTIONS,
  ...TARGET_OPTIONS,
  ...CLUSTER_OPTIONS,
  ...REPORT_OPTIONS,
} satisfies {
  readonly [Name in keyof RunOptions]-?: RunOptionDefinition<NonNullable<RunOptions[Name]>>;
};

function parseShard(text: string): Shard {
  const [index = 0, count = 0] = /^(\d+)\/(\d+)$/.exec(text)?.slice(1).map(Number) ?? [];
  if (index >= 1 && index <= count) return { index, count };
  const hint = text.startsWith("0/")
    ? " Add 1 to an index that starts at 0, such as JOB_COMPLETION_INDEX."
    : "";
  return values.fail(`Expected I/N with I from 1 to N, such as 1/4.${hint}`);
}
