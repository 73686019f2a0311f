import { describe, expect, test } from "vitest";
import { configOf, configOfJob } from "../../../../../src/run/engine/config/config.ts";
import type { RunOptions } from "../../../../../src/run/engine/options/options.ts";
import { readSavedRun } from "../../../../../src/run/engine/saved/saved-run.ts";
import { RunDirectory } from "../../../../../src/run/engine/saved/run-directory.ts";
import { temporaryFolder } from "../../../../e2e/run/support.ts";

const PIPELINE = { command: ["app"], feed: "topic:orders", expect: ["topic:invoices"] };

const jobsOf = (options: RunOptions) => configOf({ ...PIPELINE, ...options }).jobCount;

describe("the number of jobs", () => {
  test.for<[RunOptions, string]>([
    [{ basePort: 9092 }, "the ports of --base-port"],
    [{ dataDir: "data" }, "data"],
    [{ feed: "file:in" }, "file:in"],
    [{ feed: undefined, accepted: "file:ids" }, "file:ids"],
    [
      { dependencies: [{ name: "db", address: "db:5432", listen: 15_432 }] },
      "the port of a dependency's relay",
    ],
  ])("is one with %o, and more are rejected", ([options, name]) => {
    expect(jobsOf(options)).toBe(1);
    expect(() => jobsOf({ ...options, jobs: 2 })).toThrow(`they would share ${name}.`);
  });

  test("may be more if each job has its own paths", () => {
    expect(jobsOf({ feed: "file:in-{job}", dataDir: "data/{job}", jobs: 2 })).toBe(2);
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
      each.application.processes[0]!.instances.map(({ command }) => command[1]),
    );
    expect(new Set(ports).size).toBe(4);
    expect(second).toMatchObject({
      application: {
        processes: [{ command: ["app", ports[2], "${job}"], env: { HOLDFAST_JOB: "2" } }],
      },
      delivery: {
        feed: { url: `http://localhost:${ports[2]}/{id}` },
        sinks: [{ name: "file:out-2.txt" }],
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
      obstacles: [],
    });
  });

  test("are rejected if {port} may be that of an instance or of another process", () => {
    const api = { command: ["api", "{port}"] };
    const processes = { api, worker: { command: ["worker", "{port}"], instances: 2 } };
    expect(() => configOf({ processes })).toThrow('the process "worker" gets its own {port}');
  });
});

test("a password with a placeholder is hidden in the command and in the job's output", async () => {
  const config = configOf({ command: ["app", "--password", "open-sesame-{job}"] });
  const { command, redactor } = await configOfJob(config, 2);
  expect([...command, "open-sesame-2"].map(redactor.redact).join()).not.toContain("sesame");
});
