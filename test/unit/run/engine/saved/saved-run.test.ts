import * as fs from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { writeReports } from "../../../../../src/audit/report/formats/files.ts";
import { configOf } from "../../../../../src/run/engine/config/config.ts";
import { withSecrets } from "../../../../../src/run/engine/secrets/hidden-options.ts";
import type { RunOptions } from "../../../../../src/run/engine/options/options.ts";
import { openSavedEvidence } from "../../../../../src/run/engine/saved/saved-audit.ts";
import { readSavedRun } from "../../../../../src/run/engine/saved/saved-run.ts";
import { RunDirectory } from "../../../../../src/run/engine/saved/run-directory.ts";
import { auditReport, DUPLICATED, LOST } from "../../../../support/audit-reports.ts";
import { Script } from "../../../audit/checks/support/script.ts";
import { emptyDirectory, record } from "../../../timeline/support.ts";

const command = ["node", "app.js"];
const plan = { version: 1, steps: [{ scenario: "lost-ack", seed: 4 }] } as const;

async function save(options: Partial<RunOptions> = {}) {
  const path = emptyDirectory();
  const directory = await RunDirectory.prepare(path, configOf({ command, ...options }));
  await directory.save(plan);
  record(new Script().source(), directory.evidence.directory).end();
  return { path };
}

test("the timeline can be audited before the run has saved its options", async () => {
  const path = emptyDirectory();
  const directory = await RunDirectory.prepare(path, configOf({ command }));
  record(new Script().source(), directory.evidence.directory);
  expect(openSavedEvidence(path).source.isCutShort).toBe(true);
});

test("a run of an earlier format can be neither replayed nor audited", async () => {
  const { path } = await save();
  const file = join(path, "run.json");
  fs.writeFileSync(file, fs.readFileSync(file, "utf8").replace('"version": 3', '"version": 1'));
  for (const read of [readSavedRun, openSavedEvidence])
    expect(() => read(path)).toThrow(/format version 1.*Run it again/);
});

describe("the saved options", () => {
  test("are rejected if they name an unknown target", async () => {
    const { path } = await save({ target: "kafka" });
    const file = join(path, "run.json");
    fs.writeFileSync(file, fs.readFileSync(file, "utf8").replace('"kafka"', '"staging:9093"'));
    expect(() => readSavedRun(path)).toThrow(
      /Cannot read the saved run.*staging:9093.*holdfast, kafka/,
    );
  });

  test("have only the origins of dependencies, and their passwords nowhere", async () => {
    const { path } = await save({
      dependencies: ["DB", "hook=https://hooks/SECRET", "search=http://search:9200/"],
      env: { DB: "postgres://app:SECRET@db/shop" },
      feed: "stdin",
      expect: ["exec:PGPASSWORD=SECRET psql"],
    });
    expect(readSavedRun(path).options).toMatchObject({
      dependencies: ["DB", { name: "hook", address: "" }, "search=http://search:9200/"],
      expect: ["exec:PGPASSWORD=[hidden:HOLDFAST_SECRET_1] psql"],
    });
  });

  test("have no password of the Compose project", async () => {
    const path = emptyDirectory();
    const options = {
      compose: ["examples/compose.yaml"],
      feed: "topic:orders",
      expect: ["exec:mysql -pexample", "exec:login open-sesame"],
    };
    const directory = await RunDirectory.prepare(path, configOf(options));
    await directory.save(plan, {
      "0.PASSWORD_DB": "example",
      "1.CACHE_URL": "redis://:open-sesame@cache",
    });
    expect(readSavedRun(path).options).toMatchObject({
      compose: options.compose,
      expect: ["exec:mysql -p[hidden:HOLDFAST_SECRET_1]", "exec:login [hidden:HOLDFAST_SECRET_2]"],
    });
  });

  test.for([
    "psql postgres://app:<pw>@db/shop",
    "PGPASSWORD=<pw> psql -U app",
    "psql 'user=app password=<pw>' -c 'select pw'",
    "mysql -uroot -P3306 -p<root> root",
    "redis-cli -a <pw> get pw",
    "app --api-key '<a b>'",
    `curl -H "Authorization: Bearer <abc>" -d '{"token":"<abc>"}' localhost`,
    'PGPASSWORD=$PGPASSWORD psql "password=${PW}"',
    `curl -H "Authorization: Bearer $TOKEN" -d '{"token":"{id}"}' localhost`,
  ])(
    "hide a secret, but no variable or placeholder, and a replay restores it: %s",
    async (text) => {
      const optionsOf = (secret: string) => {
        const script = text.replaceAll(/<(.+?)>/g, secret);
        return {
          command: ["sh", "-c", script],
          feed: "topic:a",
          expect: [`exec:${script}`],
          reset: script,
        };
      };
      const { options } = readSavedRun((await save(optionsOf("$1"))).path);
      expect(options).toMatchObject(optionsOf("[hidden:HOLDFAST_SECRET_1]"));
      const env = { HOLDFAST_SECRET_1: /<(.+?)>/.exec(text)?.[1] };
      expect(withSecrets(options, {}, env)).toMatchObject(optionsOf("$1"));
      expect(withSecrets(options, optionsOf("$1"), {})).toMatchObject(optionsOf("$1"));
    },
  );

  test("name the variable that had a secret, and a replay stops without it", async () => {
    vi.stubEnv("SHOP_TOKEN", "of-the-shop");
    onTestFinished(() => void vi.unstubAllEnvs());
    const given = {
      command: ["app", "of-the-shop", "--password", "$ECRET", "--token", "durable"],
      profile: "durable",
    } as const;
    const { path } = await save(given);
    expect(fs.readFileSync(join(path, "run.json"), "utf8")).not.toMatch(/of-the-shop|\$ECRET/);
    const { options } = readSavedRun(path);
    const env = { HOLDFAST_SECRET_1: "$ECRET", HOLDFAST_SECRET_2: "durable" };
    expect(withSecrets(options, {}, { ...env, SHOP_TOKEN: "of-the-shop" })).toMatchObject(given);
    const other = { command: ["app", "of-the-shop", "--port", "1", "--token", "durable"] };
    expect(() => withSecrets(options, other, {})).toThrow(
      /variables: HOLDFAST_SECRET_1 for command "\[hidden:HOLDFAST_SECRET_1\]"\.$/,
    );
  });

  test("come with the kinds of the report's errors", async () => {
    const { path } = await save();
    await writeReports(
      path,
      auditReport({ findings: [LOST, { ...DUPLICATED, severity: "warning" }] }),
    );
    expect(readSavedRun(path).errorKinds).toEqual(["lost"]);
  });

  test("come back with the plan, and without secrets, environment and functions", async () => {
    const { path } = await save({
      durationMs: Infinity,
      config: {
        "min.insync.replicas": 1,
        "holdfast.disk.page.cache": "os",
        "ssl.key.password": "SECRET",
      },
      nodes: [{ rack: "a", config: { "listener.name.x.ssl.keystore.key": "SECRET" } }],
      security: { sasl: "plain", users: { shop: "SECRET" } },
      control: { token: "SECRET" },
      env: { NAME: "SECRET" },
      scenarios: { mine: { apis: ["Fetch"], needs: [], play: () => Promise.resolve() } },
    });
    expect(fs.readFileSync(join(path, "run.json"), "utf8")).not.toContain("SECRET");
    expect(readSavedRun(path)).toEqual({
      errorKinds: [],
      obstacles: [],
      options: {
        command,
        plan,
        durationMs: Infinity,
        config: { "min.insync.replicas": 1, "holdfast.disk.page.cache": "os" },
        nodes: [{ rack: "a", config: {} }],
        security: { sasl: "plain", users: ["shop"] },
      },
      omitted: [
        "env",
        "scenarios",
        "security.users (passwords)",
        "config ssl.key.password",
        "nodes[0].config listener.name.x.ssl.keystore.key",
        "control",
      ],
    });
  });

  test("keep the description, without the processes' variables and credentials in headers", async () => {
    const description = { feed: "http://localhost:8080/", expect: ["topic:orders"], reset: "true" };
    const headers = { "Content-Type": "text/plain", "X-Id": "{id}" };
    const { path } = await save({
      ...description,
      command: undefined,
      processes: { api: { command, instances: 2, env: { URL: "SECRET" } } },
      headers: { ...headers, "X-Tenant": "SECRET" },
    });
    expect(readSavedRun(path)).toEqual({
      errorKinds: [],
      obstacles: [],
      options: { ...description, plan, headers, processes: { api: { command, instances: 2 } } },
      omitted: ["processes.api.env", "headers X-Tenant"],
    });
  });

  test.for<[string, string, (text: string) => string, RegExp]>([
    ["run.json", "truncated", (text) => text.slice(0, 50), /is not valid JSON.*run it again/],
    ["run.json", "another program's", () => "{}", /format.*run it again/],
    [
      "run.json",
      "newer",
      (text) => text.replace('"version": 3', '"version": 4'),
      /Upgrade Holdfast/,
    ],
    [
      "run.json",
      "invalid",
      (text) => text.replace('"command"', '"program"'),
      /unknown option "program".*command/,
    ],
    ["plan.json", "empty", () => "", /is not valid JSON.*run it again/],
    ["plan.json", "newer", () => '{"version":2}', /Upgrade Holdfast/],
  ])("are rejected if %s is %s", async ([name, , change, message]) => {
    const { path } = await save();
    const file = join(path, name);
    fs.writeFileSync(file, change(fs.readFileSync(file, "utf8")));
    expect(() => readSavedRun(path)).toThrow(message);
    expect(() => readSavedRun(path)).toThrow(file);
  });
});

describe("a new run", () => {
  test("removes the earlier one, but neither other files nor the plan that it was given", async () => {
    const { path } = await save();
    for (const name of ["report.json", "notes.txt"]) fs.writeFileSync(join(path, name), "");
    const remaining = () => fs.readdirSync(path, { recursive: true }).sort();
    await RunDirectory.prepare(path, configOf({ command, plan: join(path, "plan.json") }));
    expect(remaining()).toEqual(["evidence", "evidence/.gitignore", "notes.txt", "plan.json"]);
    await RunDirectory.prepare(path, configOf({ command }));
    expect(remaining()).toEqual(["evidence", "evidence/.gitignore", "notes.txt"]);
  });

  test.for(["plan.json", "run.json", "evidence/photo.jpg", "report.md", "junit.xml"])(
    "does not replace a %s of the user's",
    async (name) => {
      const path = emptyDirectory();
      fs.cpSync("LICENSE", join(path, name));
      await expect(RunDirectory.prepare(path, configOf({ command }))).rejects.toThrow(
        "which no run has written",
      );
      expect(fs.existsSync(join(path, name))).toBe(true);
    },
  );
});
