import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { holdfastProgram } from "../../../src/cli/program.ts";
import { gapOf, hintsOf } from "../../../src/cli/run/draft-notes.ts";
import { revised } from "../../../src/cli/run/draft.ts";
import { complete, inputTopicOf } from "../../../src/cli/run/guesses.ts";
import { checkHasNoSecret, composeFilesIn } from "../../../src/cli/run/init.ts";
import { readDraft, readRunFile } from "../../../src/cli/run/run-file.ts";
import { withAddresses } from "../../../src/run/application/addresses/address-placeholders.ts";
import { configOf } from "../../../src/run/engine/config/config.ts";
import type { Observation } from "../../../src/run/engine/init/observation.ts";
import type { RunOptions } from "../../../src/run/engine/options/options.ts";
import {
  fileSinksOf,
  isResult,
  stdoutSinksOf,
} from "../../../src/run/engine/init/output-search.ts";
import { psqlOf } from "../../../src/run/engine/init/table-search.ts";
import { describeDoubt } from "../../../src/audit/report/findings/doubts.ts";

const NOTHING: Observation = {
  read: [],
  written: [],
  lookedUp: [],
  missing: [],
  groups: [],
  isTransactional: false,
  hasConnected: true,
  loggedBrokerPort: undefined,
  ports: [],
  servers: [],
  called: [],
  exit: undefined,
  reached: [],
  files: [],
  lines: [],
  stores: [],
  inputError: null,
  rejectsInput: false,
  startAtEndWarning: [],
  problems: [],
  rejections: [],
};
const ID = "50000000000001";
const APP = { command: ["./app"] };
const FED = { ...APP, feed: "topic:in" };

/** Stands for an application: returns what a trial with these options shows. */
type Model = (options: RunOptions) => Partial<Observation>;

const pipeline: Model = ({ feed }) => ({
  read: ["in"],
  ...(feed === "topic:in" && { written: ["out"], reached: ["topic:out"], files: ["file:log"] }),
});

/** Runs init's trials on a machine with a server at port 8000. The options of each trial must be valid. */
function init(model: Model, given: RunOptions = APP, env: Record<string, string> = {}) {
  const machine = { env, isListening: (port: number) => Promise.resolve(port === 8000) };
  return complete(given, machine, (options) => {
    configOf({ ...options, env: { ...env, ...options.env } });
    return Promise.resolve({ ...NOTHING, ...model(options) });
  });
}

function directoryWith(files: Readonly<Record<string, string>>): string {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-init-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text);
  return directory;
}

function fileWith(text: string): string {
  return join(directoryWith({ "holdfast.yaml": text }), "holdfast.yaml");
}

function revise(text: string, changes: RunOptions, unfilled: string[] = [], notes: string[] = []) {
  const before = readDraft(fileWith(text));
  return revised(text, { before, after: { ...before, ...changes }, unfilled, notes });
}

test("a pipeline gets its topics, and not its log", async () => {
  const attempt = await init(pipeline, { ...APP, value: "{uuid}" });
  expect(attempt.options).toEqual({ ...FED, value: "{uuid}", expect: ["topic:out"] });
  expect(gapOf(attempt, [])).toEqual([]);
});

test("uneven numbers of outputs keep the sink, and leave the choice to the user", async () => {
  const doubt = { code: "uneven-outputs", sink: "topic:out", minCount: 1, maxCount: 2 } as const;
  const problems = [describeDoubt(doubt).remedy];
  const attempt = await init((each) => ({ ...pipeline(each), ...(each.expect && { problems }) }));
  expect(attempt.options).toEqual({ ...FED, expect: ["topic:out"] });
  expect(gapOf(attempt, [])).toEqual(problems);
});

test("an application gets the broker address of its config, and the topics that it needs", async () => {
  const { options } = await init((each) => {
    if (each.basePort !== 29_092) return { hasConnected: false, loggedBrokerPort: 29_092 };
    return each.topics?.["rates"] ? pipeline(each) : { lookedUp: ["rates"], missing: ["rates"] };
  });
  expect(options).toMatchObject({ basePort: 29_092, topics: { rates: {} }, expect: ["topic:out"] });
});

test.for<[string, string[], Record<string, string>, RunOptions]>([
  [
    "a URL",
    [],
    { DB: "postgres://u:p@127.0.0.1/db", UNUSED: "127.0.0.1:5432" },
    { dependencies: ["DB"] },
  ],
  [
    "two variables",
    [],
    { DB_HOST: "localhost", DB_PORT: "5432", LIMIT: "5432" },
    { env: { DB_HOST: "{postgres.host}", DB_PORT: "{postgres.port}" } },
  ],
  [
    "an argument",
    ["--db=pg://localhost:5432/a"],
    {},
    { command: ["./app", "--db=pg://{postgres}/a"] },
  ],
  [
    "a flag for the port",
    ["-p", "5432", "54321"],
    {},
    { command: ["./app", "-p", "{postgres.port}", "54321"] },
  ],
  ["a script", ["sink -p 5432"], {}, { command: ["./app", "sink -p {postgres.port}"] }],
])("a server whose address is in %s becomes a dependency", async ([, words, env, expected]) => {
  const model: Model = ({ dependencies }) =>
    dependencies ? { called: ["DB", "postgres"] } : { servers: ["127.0.0.1:5432"] };
  const { options } = await init(model, { command: ["./app", ...words] }, env);
  expect(options).toEqual({ ...APP, dependencies: ["postgres=127.0.0.1:5432"], ...expected });
});

test("a server whose address is in a config file gets the lines to add", async () => {
  const attempt = await init((each) => ({ ...pipeline(each), servers: ["127.0.0.1:6379"] }));
  expect(attempt.options.dependencies).toBeUndefined();
  expect(readRunFile(fileWith(hintsOf(attempt).at(-1)!))).toEqual({
    dependencies: [{ name: "redis", address: "127.0.0.1:6379", listen: 16_379 }],
  });
});

test.for<[boolean, RunOptions]>([
  [false, { expect: ["webhook:API"], dependencies: [] }],
  [true, { dependencies: ["API"] }],
])(
  "an HTTP server is the sink unless its responses are needed: %s",
  async ([rejectsInput, expected]) => {
    const model: Model = ({ expect: reached, dependencies }) => {
      if (reached) return { called: ["API"], reached, rejectsInput };
      return dependencies ? { called: ["API"], stores: [{ name: "API", protocol: "http" }] } : {};
    };
    const { options } = await init(model, FED, { API: "http://127.0.0.1:8000" });
    expect(options).toEqual({ ...FED, ...expected });
  },
);

test("a file that the next start does not write is dropped", async () => {
  const { options } = await init(
    ({ expect: sinks = [] }) => ({
      files: ["file:qwzx", "file:out"],
      reached: sinks.filter((sink) => sink === "file:out"),
    }),
    FED,
  );
  expect(options.expect).toEqual(["file:out"]);
});

test.for<[Partial<Observation>, RunOptions, RegExp]>([
  [{ hasConnected: false }, APP, /"\{brokers\}".*base-port: 9092/s],
  [{ hasConnected: false, ports: [8080] }, APP, /feed: http:\/\/localhost:8080/],
  [{ written: ["out"] }, APP, /accepted: /],
  [{ rejections: ["The broker rejected Fetch v3."] }, APP, /^The broker rejected Fetch v3/],
  [{ lines: ["stdout:got (.*)"], rejectsInput: true }, FED, /reject.*--value.*schema: a.avsc/s],
  [{ files: ["file:log"], called: ["db"] }, FED, /expect: 'file:log'.*only a log/],
  [{ stores: [{ name: "redis", protocol: "tcp" }] }, FED, /ids to redis.*expect: exec:/s],
  [{ written: ["ordersDLQ", "bad-rows"] }, { ...APP, accepted: "file:ids" }, /expect: /],
  [{ problems: ["Nothing arrived."] }, { ...FED, expect: ["topic:mine"] }, /Nothing arrived/],
])("after %j, init guesses nothing and says what to add", async ([seen, given, words]) => {
  const attempt = await init(({ expect: reached = [] }) => ({ ...seen, reached }), given);
  expect(attempt.options).toEqual(given);
  expect(gapOf(attempt, ["a.avsc"]).join("\n")).toMatch(words);
});

test.for<[string, Record<string, string>, string]>([
  ["DB", { DB: "postgres://u:p@h/d" }, 'psql "$DB"'],
  [
    "DS_URL",
    { DS_URL: "jdbc:postgresql://h/d", DS_USERNAME: "u" },
    'PGUSER="$DS_USERNAME" psql "postgres://${DS_URL#*//}"',
  ],
  [
    "db=h:1",
    { DB_PORT: "{db.port}", DB_PASS: "p" },
    'PGPASSWORD="$DB_PASS" psql -h {db.host} -p {db.port}',
  ],
])("psql gets the login of the dependency %s", ([dependency, env, command]) => {
  const [spec] = configOf({ ...APP, env, dependencies: [dependency] }).dependencies;
  expect(psqlOf(spec!, env, [])).toBe(command);
});

test.for([
  [
    "db=h:1",
    "--db=postgresql+asyncpg://u:$PW@{db}/shop?pool=2",
    'psql "postgres://u:$PW@{db}/shop"',
  ],
  ["db=postgresql+asyncpg://h/shop", "{db}", `url='{db}'; psql "postgres://\${url#*//}"`],
  ["db=postgres:5432", "{db}", "psql -h {db.host} -p {db.port}"],
] as const)("psql gets the login of %s with the argument %s", ([dependency, word, expected]) => {
  const command = ["./app", "http://other/a", word];
  const [spec] = configOf({ command, dependencies: [dependency] }).dependencies;
  expect(psqlOf(spec!, {}, command)).toBe(expected);
});

test("the placeholders of Spring and Camel are not those of a dependency", () => {
  expect(withAddresses("{db.host} ${db.host} {{db.host}}", ["db=h:1"])).toBe(
    "h ${db.host} {{db.host}}",
  );
});

test.for<[string[], boolean]>([
  [[`{"order":${ID}}`], true],
  [[`{"order":${ID},"error":null}`], true],
  [['{"count":1}'], false],
  [[ID, '{"error":"amount is missing"}'], false],
  [[`{"id":${ID}}`, "kafka_dlt-exception-message", "no amount"], false],
])("the record %j is a result: %s", ([fields, expected]) => {
  expect(isResult(fields, [ID])).toBe(expected);
});

test.for<[string, string[]]>([
  [`0 12 {"id":${ID}}`, [String.raw`stdout:id":(\d{14})`]],
  [`10:00 INFO saved [order] ${ID}`, [String.raw`stdout:saved \[order\] (\d{14})`]],
  [ID, [String.raw`stdout:(\d{14})`]],
  [
    "saved 0a1b2c3d-0000-4000-8000-2d79883d2001",
    [String.raw`stdout:saved ([\da-f]{8}-[\da-f-]{27})`],
  ],
  [`invalid order ${ID}`, []],
  ["started at 20261230100000", []],
])("the line %s gives the sinks %j", ([line, sinks]) => {
  expect(stdoutSinksOf([line, line], [ID])).toEqual(sinks);
});

test("a text file with an id is a sink, unless it is for rejected input", () => {
  const directory = directoryWith({ out: `0 ${ID}\n`, db: `\0${ID}`, rejected: ID, other: "1" });
  expect(fileSinksOf(directory, { sinceMs: 0, ids: [ID] })).toEqual(["file:out"]);
});

test.for([
  ["out-1767177800000.txt", "out-[0-9]*.txt"],
  ["my rows.2026-12-31T10", "'my rows.'[0-9]*"],
  ["part-a1b2c3d4-0e0f.json", "part-[0-9a-f]*.json"],
] as const)("the file %s of one start becomes the pattern %s", ([name, pattern]) => {
  const sinks = fileSinksOf(directoryWith({ [name]: ID }), { sinceMs: 0, ids: [ID] });
  expect(sinks).toEqual([`exec:cat ${pattern}`]);
});

test("an override file may have another extension than the Compose file", () => {
  const files = { "compose.yaml": "", "compose.override.yml": "" };
  expect(composeFilesIn(directoryWith(files))).toEqual(Object.keys(files));
});

test("run rejects an unfilled draft, and the next init fills it and drops its notes", () => {
  const text = revise("# Mine\n", APP, ["feed", "expect"], ["Add a feed\nreset: rm"]);
  expect(() => readRunFile(fileWith(text))).toThrow(/Replace the FILL_IN of feed, expect/);
  const next = revise(text, { feed: "topic:in", check: "true" });
  expect(readRunFile(fileWith(next))).toEqual({ ...FED, check: "true" });
  expect(next).toContain("# Mine");
  expect(next).not.toContain("Add a feed");
});

test("the draft keeps the flags of init", () => {
  const flags = {
    command: ["./app", "{brokers}", "1"],
    value: '{"a":{id}}',
    topics: { a: {}, b: { partitions: 2 } },
    basePort: 9092,
    startTimeoutMs: 1_500,
  };
  expect(readRunFile(fileWith(revise("", flags)))).toEqual(flags);
});

test("the draft keeps the user's keys, forms and comments", () => {
  const textWith = (port: string, dependency: string, sink: string) => `# Billing
command: ./app --fast # In a shell
env:
  # The test database
  DB_PORT: ${port} # Not production
  COUNT: 3
dependency:
  - CACHE # Redis${dependency}

# Ask Kim
expect: ${sink} # Soon
start-timeout: 2m

# The end
`;
  const changes = {
    env: { DB_PORT: "{db.port}", COUNT: "3" },
    dependencies: ["CACHE", "db=h:1"],
    expect: ["topic:out"],
  };
  expect(revise(textWith("5432", "", "FILL_IN"), changes)).toBe(
    textWith('"{db.port}"', "\n  - db=h:1", "topic:out"),
  );
});

test("an entry that moves up in a list gets no key of the one before it", () => {
  const text = "dependency: [{ name: A, listen: 15432 }, { name: B }]";
  const changes = { dependencies: [{ name: "B" }] };
  expect(readRunFile(fileWith(revise(text, changes)))).toEqual(changes);
});

test("a relay is not given the port of its server", () => {
  const seen = { ...NOTHING, servers: ["127.0.0.1:15432"] };
  expect(hintsOf({ options: APP, seen }).at(-1)).toContain("listen: 25432");
});

test.for<RunOptions>([
  { command: ["./app", "--password", "sesame"] },
  { command: ["./app", "--db=postgres://app:sesame@db/shop"] },
  { dependencies: ["bus=nats://sesame@bus:4222"] },
  { feed: "http://app:sesame@localhost/orders" },
  { expect: ["exec:PGPASSWORD=sesame$X psql"] },
  { headers: { Authorization: "Bearer sesame" } },
  { headers: { Authorization: "Token sesame$X" } },
])("the secret in %j is not saved", (flags) => {
  expect(() => checkHasNoSecret(flags)).toThrow(/^(?!.*sesame).*\[hidden\].*variable/);
});

test.for<RunOptions>([
  { command: ["sh", "-c", 'exec ./app --password "$PASSWORD"'] },
  { dependencies: ["db=postgres://app@localhost/shop"] },
  { headers: { "Content-Type": "application/vnd.kafka.json.v2+json" } },
  { expect: ['exec:psql "postgres://app:${PW}@db/shop"'] },
  { expect: ['exec:curl -H "Authorization: Bearer $TOKEN" localhost'] },
  { expect: ['exec:curl -H "Authorization: Token $TOKEN" localhost'] },
])("%j has no secret", (flags) => {
  expect(() => checkHasNoSecret(flags)).not.toThrow();
});

test.for<[Partial<Observation>, string | undefined]>([
  [{ read: ["in-retry-0", "own", "in"], written: ["own"] }, "in"],
  [{ lookedUp: ["in"], groups: ["g"] }, "in"],
  [{ lookedUp: ["in"], exit: { status: "exited with code 1", code: 1 } }, "in"],
  [{ lookedUp: ["out"] }, undefined],
  [{ read: ["deadlines"] }, "deadlines"],
])("the input topic of %j is %s", ([seen, topic]) => {
  expect(inputTopicOf({ ...NOTHING, ...seen })).toBe(topic);
});

test("the help lists run first, whose options begin with the ten that describe an application", () => {
  const [run] = holdfastProgram().commands;
  const [, first = ""] =
    /Describing the application:\n(.*?)\n\n/s.exec(run!.helpInformation()) ?? [];
  expect(run!.name()).toBe("run");
  expect(first.match(/^ {2}--/gm)).toHaveLength(10);
  expect(run!.helpInformation()).not.toContain("lost-ack");
});

test("a URL that takes its port from PGPORT becomes a dependency", async () => {
  const model: Model = ({ dependencies }) =>
    dependencies ? { called: ["DB"] } : { servers: ["127.0.0.1:5433"] };
  const { options } = await init(model, APP, { DB: "postgres://127.0.0.1/shop", PGPORT: "5433" });
  expect(options).toEqual({ ...APP, dependencies: ["DB"] });
});
