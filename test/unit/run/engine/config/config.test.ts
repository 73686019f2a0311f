import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { configOf } from "../../../../../src/run/engine/config/config.ts";
import type { RunOptions } from "../../../../../src/run/engine/options/options.ts";
import type { Scenario } from "../../../../../src/faults/model/types.ts";
import { emptyDirectory } from "../../../timeline/support.ts";

const command = ["true"];
const plan = { version: 1, steps: [] } as const;
const mine: Scenario = { apis: ["Produce"], needs: [], play: () => Promise.resolve() };

describe("the options of run()", () => {
  test.for<[object, string | RegExp]>([
    [{ command: undefined }, "run: there is no application to run"],
    [{ faults: ["dependency-down"] }, "dependency-down needs a dependency, but the run has none"],
    [
      {
        dependencies: ["db=localhost:1"],
        plan: { version: 1, steps: [{ scenario: "dependency-down", endpoint: "cache" }] },
      },
      'Unknown dependency "cache" in the plan. The dependencies are db.',
    ],
    [
      {
        command: undefined,
        processes: { api: { command, instances: 2 }, load: { command, driver: true } },
        plan: { version: 1, steps: [{ scenario: "application-crash", process: "load" }] },
      },
      'Unknown process "load" in the plan. The processes that get faults are api.',
    ],
    [{ faults: ["backlog"] }, "backlog needs a feed, but the run has none"],
    [{ processes: { a: { command } } }, "command and processes exclude each other"],
    [{ command: undefined, processes: { a: { command, driver: true } } }, "that is not a driver"],
    [
      { command: undefined, processes: { a: { command } }, instances: 2 },
      "applies only to command",
    ],
    [{ command: undefined, processes: { a: { command, ready: "soon" } } }, "processes.a.ready"],
    [
      { command: undefined, processes: { a: { command, ready: "stdout:(" } } },
      "regular expression",
    ],
    [{ instances: 0 }, "instances"],
    [{ instances: 2, repeat: true }, "repeat is for a command that ends by itself"],
    [{ instances: 2, service: false }, "Remove service: false"],
    [{ guarantee: ["twice"] }, 'unknown guarantee "twice"'],
    [{ feed: "queue:a", expect: ["topic:b"] }, "queue:a"],
    [{ command: "node app.js" }, "run: command: must be a list"],
    [{ command: [] }, "run: command: must be a list"],
    [{ duration: 5 }, /unknown option "duration"; did you mean "durationMs"/],
    [{ durationMs: NaN }, "durationMs: must be a number of milliseconds"],
    [{ nodes: "three" }, "nodes: must be a number of nodes"],
    [{ faults: ["meteor"] }, 'Unknown scenario "meteor"'],
    [{ plan, faults: ["none"] }, "plan and faults exclude each other"],
    [{ plan, seed: 1 }, "seed has no effect on a plan"],
    [{ plan: { version: 1, steps: [{}] } }, "run: plan: step 1"],
    [{ plan: "missing.json" }, "Cannot read missing.json"],
    [{ plan: "LICENSE" }, "LICENSE is not valid JSON"],
    [{ env: { SEED: "{brokers.4}" } }, "{brokers.4}. Use {brokers.1} to {brokers.3}, or"],
    [{ nodes: 1, reset: "clear {brokers.0}" }, "{brokers.0}. Use {brokers.1}, or"],
    [{ ledger: false }, "the audit needs the ledger"],
    [{ reporters: ["html"] }, "must be an object with methods"],
    [{ signal: {} }, "must be an AbortSignal"],
    [{ skip: ["lost-akc"] }, 'Unknown scenario "lost-akc" in --skip'],
    [{ skip: ["lost-ack"], faults: ["lost-ack"] }, "--skip leaves out lost-ack, but --faults"],
  ])("reject %j", ([options, message]) => {
    expect(() => configOf({ command, ...options })).toThrow(message);
  });

  test.for<[Partial<RunOptions>, string[]]>([
    [{}, ["default"]],
    [{ scenarios: { mine }, faults: ["lost-ack", "mine"] }, ["lost-ack", "mine"]],
  ])("select the scenarios of %j", ([options, names]) => {
    expect(configOf({ command, ...options }).schedule).toMatchObject({ kind: "rounds", names });
  });
});

const sink = { expect: ["topic:out"] };
const driver = { command, driver: true, instances: 5 };

test("the default seed is fixed, so that runs, jobs and shards choose the same steps", () => {
  expect(configOf({ command: ["app"] }).schedule).toMatchObject({ seed: 1 });
});

test.for<[RunOptions, isService: boolean, instanceCount: number, survivesKill: boolean]>([
  [{ command }, false, 1, false],
  [{ command, instances: 3 }, true, 3, false],
  [{ command, feed: "topic:in", ...sink }, true, 1, true],
  [{ command, feed: "http://localhost/", ...sink }, true, 1, true],
  [{ command, feed: "stdin", ...sink }, true, 1, false],
  [{ processes: { worker: { command, instances: 2 }, driver } }, true, 2, true],
])("derives the situation from %j", ([options, isService, instanceCount, survivesKill]) => {
  const situation = { profile: "durable", isService, instanceCount, survivesKill };
  expect(configOf(options)).toMatchObject({ situation });
});

test("the control API of a run has the given token, or else a random one", () => {
  const tokenOf = (options: RunOptions) => configOf({ command, ...options }).spec.control?.token;
  vi.stubEnv("HOLDFAST_CONTROL_TOKEN", "");
  onTestFinished(() => void vi.unstubAllEnvs());
  expect(tokenOf({})).toMatch(/^[\da-f]{32}$/);
  expect(tokenOf({})).not.toBe(tokenOf({}));
  vi.stubEnv("HOLDFAST_CONTROL_TOKEN", "inherited");
  expect([tokenOf({}), tokenOf({ control: { token: "given" } })]).toEqual(["inherited", "given"]);
});

test.for([true, false])("a plan catches up only with a service: %s", (service) => {
  const plan = { version: 1, catchUp: true, steps: [] } as const;
  expect(configOf({ command: ["app"], service, plan }).catchUp).toBe(service);
});

test("the file of a plan may begin with a BOM, and must be UTF-8", () => {
  const path = join(emptyDirectory(), "plan.json");
  writeFileSync(path, `\uFEFF${JSON.stringify(plan)}`);
  expect(() => configOf({ command, plan: path })).not.toThrow();
  writeFileSync(path, JSON.stringify({ ...plan, steps: [{ scenario: "é" }] }), "latin1");
  expect(() => configOf({ command, plan: path })).toThrow(/Cannot read .*utf-8/);
});

test.for([
  [undefined, true],
  [["quick"], true],
  [["all"], true],
  [["lost-ack"], false],
] as const)("with the faults %j, an unnamed server is a risk: %s", ([faults, isRisk]) => {
  expect(configOf({ command, faults }).coversServers).toBe(isRisk);
});
