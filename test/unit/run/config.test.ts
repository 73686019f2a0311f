import { describe, expect, test } from "vitest";
import { configOf } from "../../../src/run/config.ts";
import type { RunOptions } from "../../../src/run/options.ts";
import type { Scenario } from "../../../src/scenarios/types.ts";

const command = ["true"];
const plan = { version: 1, steps: [] } as const;
const mine: Scenario = { apis: ["Produce"], needs: [], play: () => Promise.resolve() };

describe("the options of run()", () => {
  test.for<[object, string | RegExp]>([
    [{ command: undefined }, "run: command: must be a list of a program and its arguments"],
    [{ command: "node app.js" }, "run: command: must be a list"],
    [{ command: [] }, "run: command: must be a list"],
    [{ duration: 5 }, /unknown option "duration"; the options are .*durationMs/],
    [{ durationMs: NaN }, "durationMs: must be a number of milliseconds"],
    [{ nodes: "three" }, "nodes: must be a number of nodes"],
    [{ faults: ["meteor"] }, 'Unknown scenario "meteor"'],
    [{ plan, faults: ["none"] }, "plan and faults exclude each other"],
    [{ plan, seed: 1 }, "seed has no effect on a plan"],
    [{ plan: { version: 1, steps: [{}] } }, "run: plan: step 1"],
    [{ plan: "missing.json" }, "Cannot read missing.json"],
    [{ plan: "LICENSE" }, "LICENSE is not valid JSON"],
    [{ ledger: false }, "the audit needs the ledger"],
    [{ reporters: ["html"] }, "must be an object with methods"],
    [{ signal: {} }, "must be an AbortSignal"],
    [{ scenarios: ["missing.mjs"] }, "Cannot load scenarios from missing.mjs"],
    [{ scenarios: { mine: { ...mine, play: 1 } } }, "mine.play: must be a function"],
    [{ scenarios: { "lost-ack": mine } }, '"lost-ack" is already in use'],
    [{ scenarios: { all: mine } }, '"all" is already in use'],
  ])("reject %j", ([options, message]) => {
    expect(() => configOf({ command, ...options })).toThrow(message);
  });

  test.for<[Partial<RunOptions>, string[]]>([
    [{ scenarios: { mine } }, ["mine"]],
    [{ scenarios: { mine }, faults: ["lost-ack", "mine"] }, ["lost-ack", "mine"]],
  ])("select the scenarios of %j", ([options, names]) => {
    expect(configOf({ command, ...options }).schedule).toMatchObject({ kind: "rounds", names });
  });
});
