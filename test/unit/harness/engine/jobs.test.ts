import { afterEach, describe, expect, test, vi } from "vitest";
import { configOf } from "../../../../src/harness/engine/config.ts";
import { configOfJob, optionsOfInstance, resetFor } from "../../../../src/harness/engine/jobs.ts";
import type { RunOptions } from "../../../../src/harness/engine/options.ts";
import { readSavedRun, RunDirectory } from "../../../../src/harness/engine/saved-run.ts";
import { defaultJobsOf } from "../../../../src/harness/engine/sharing.ts";
import { temporaryFolder } from "../../../e2e/run/support.ts";

const GIB = 1024 ** 3;
const PIPELINE = { command: ["app"], feed: "topic:orders", expect: ["topic:invoices"] };

const jobsOf = (options: RunOptions) => configOf({ ...PIPELINE, ...options }).jobs;

afterEach(() => vi.unstubAllEnvs());

describe("the number of jobs", () => {
  test("is limited by the cores and the memory", () => {
    expect(defaultJobsOf({ kind: "holdfast" }, { cores: 2, bytes: 8 * GIB })).toBe(4);
    expect(defaultJobsOf({ kind: "kafka" }, { cores: 8, bytes: 8 * GIB })).toBe(2);
    expect(defaultJobsOf({ kind: "kafka" }, { cores: 1, bytes: 2 * GIB })).toBe(1);
  });

  test.for<[RunOptions, string]>([
    [{ basePort: 9092 }, "the ports of --base-port"],
    [{ feed: "http://localhost:8080/orders" }, "the input http://localhost:8080/orders"],
    [{ feed: "file:in.txt" }, "the input file:in.txt"],
    [{ target: "staging:9092" }, "the topics and groups of the cluster at staging:9092"],
    [{ dataDir: "data" }, "the directory of --data-dir"],
    [{ check: "true" }, "the output that --check reads"],
    [{ reset: "create-topics {brokers}" }, "the state that --reset clears"],
    [{ feed: undefined, accepted: "stdout:(.+)", expect: ["exec:psql"] }, "the sink exec:psql"],
    [
      { dependencies: [{ name: "db", address: "db:5432", listen: 15_432 }] },
      "the port of a dependency's relay",
    ],
  ])("is one with %o, and more are rejected", ([options, name]) => {
    expect(jobsOf(options).count).toBe(1);
    expect(() => jobsOf({ ...options, jobs: 2 })).toThrow(`they would share ${name}. Pass`);
  });

  test.for<[RunOptions, string]>([
    [{ expect: ["exec:psql"] }, "the sink exec:psql"],
    [{ expect: ["topic:invoices", "file:out.txt"] }, "the sink file:out.txt"],
    [{ dependencies: ["db=localhost:5432"] }, "the dependency db"],
    [{ reset: "rm -r state" }, "the state that --reset clears"],
  ])("is one with %o, unless more are requested", ([options, name]) => {
    expect(jobsOf(options)).toMatchObject({ count: 1, shared: [] });
    expect(jobsOf({ ...options, jobs: 3 })).toMatchObject({ count: 3, shared: [name] });
  });

  test.for<RunOptions>([
    { feed: "tcp:{port}", expect: ["file:out-{job}.txt"], dataDir: "data/{job}" },
    { dependencies: ["db=postgres://db/app{job}"], expect: ["exec:psql {db}"] },
    { dependencies: ["DATABASE_URL"], reset: 'psql "$DATABASE_URL" -f reset.sql' },
    { reset: "rm -r state/${HOLDFAST_JOB}" },
  ])("is not limited by %o", (options) => {
    vi.stubEnv("DATABASE_URL", "postgres://db/app{job}");
    expect(jobsOf({ ...options, jobs: 2 }).shared).toEqual([]);
    expect(jobsOf(options).count).toBe(jobsOf({}).count);
  });
});

describe("the placeholders", () => {
  const options = {
    command: ["app", "{port}", "${job}"],
    instances: 2,
    feed: "http://localhost:{port}/{id}",
    expect: ["file:out-{job}.txt"],
    dependencies: ["db=localhost:543{job}"],
  };

  test("differ between jobs, and {port} between instances", async () => {
    const config = configOf({ ...options, dataDir: "data/{job}" });
    const [first, second] = await Promise.all([configOfJob(config, 1), configOfJob(config, 2)]);
    const ports = [first, second].flatMap((each) =>
      [0, 1].map((index) => optionsOfInstance(each, index).command?.[1]),
    );
    expect(new Set(ports).size).toBe(4);
    expect(second).toMatchObject({
      options: {
        command: ["app", ports[2], "${job}"],
        feed: `http://localhost:${ports[2]}/{id}`,
        expect: ["file:out-2.txt"],
        env: { HOLDFAST_JOB: "2" },
      },
      dependencies: [{ location: { address: { port: 5432 } } }],
      spec: { dataDir: "data/2" },
    });
  });

  test("stay in a saved run", async () => {
    const path = temporaryFolder();
    const config = await configOfJob(configOf({ ...options, jobs: 2 }), 2);
    const plan = { version: 1, steps: [] } as const;
    await (await RunDirectory.prepare(path, config)).save(plan);
    expect(readSavedRun(path)).toEqual({
      options: { ...options, plan },
      omitted: [],
      errorKinds: [],
    });
  });

  test("are rejected if {port} may be that of an instance or of another process", () => {
    const api = { command: ["api", "{port}"] };
    const processes = { api, worker: { command: ["worker", "{port}"], instances: 2 } };
    expect(() => configOf({ processes })).toThrow('the process "worker" gets its own {port}');
  });
});

test.for<[RunOptions, string[]]>([
  [{ reset: "truncate", jobs: 2 }, ["first", "alone"]],
  [{ reset: "truncate {job}", jobs: 2 }, ["first", "second", "alone", "later"]],
  [{ reset: "truncate" }, ["first", "second", "alone", "later"]],
])("with %o, the trials that reset are %o", async ([options, expected]) => {
  const config = configOf({ ...PIPELINE, ...options });
  const resets: string[] = [];
  for (const name of ["first", "second", "alone", "later"]) {
    const trial = await configOfJob(config, 1, { isAlone: name === "alone" });
    await resetFor(trial, () => Promise.resolve(void resets.push(name)));
  }
  expect(resets).toEqual(expected);
});
