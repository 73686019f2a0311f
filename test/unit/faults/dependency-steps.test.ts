import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { STATES } from "../../../src/faults/combinations/states.ts";
import { COMBINATIONS } from "../../../src/faults/combinations/table.ts";
import type {
  CallRule,
  DependencyCall,
  DependencyControl,
  DependencyProtocol,
} from "../../../src/faults/model/dependency.ts";
import { parsePlan } from "../../../src/faults/plan-schema.ts";
import type { PlanStep } from "../../../src/faults/model/plan.ts";
import { PlanPlayer } from "../../../src/faults/player.ts";
import type { ScenarioResult } from "../../../src/faults/model/types.ts";
import { FakeTarget } from "./fake-target.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

interface Setup {
  readonly protocol?: DependencyProtocol;
  /** The operations so far, the most frequent first. A `+` marks those that carry ids, and a `-` those that do not recur. */
  readonly operations?: readonly string[];
  readonly isHit?: (rule: CallRule) => boolean;
  readonly hasPendingInput?: boolean;
  readonly isSilent?: boolean;
}

/** Returns a player for an application with the dependency "db", at which each rule meets a call with input 7. */
function setUp({
  protocol = "postgresql",
  operations = ["INSERT+"],
  isHit = () => true,
  hasPendingInput = true,
  isSilent = false,
}: Setup = {}) {
  const target = new FakeTarget([]);
  const rules: CallRule[] = [];
  const ends: string[] = [];
  const results: ScenarioResult[] = [];
  const dependencies: DependencyControl = {
    list: () => [{ name: "db", protocol }],
    add(rule) {
      const index = rules.push(rule) - 1;
      const { operation = "SELECT" } = rule;
      const call = { id: 1, clientPort: 5, endpoint: "db", protocol, operation, inputs: [7] };
      const hits: DependencyCall[] = isHit(rule) ? [call] : [];
      return {
        hits,
        waitForHit: async (ms) => hits[0] ?? new Promise((end) => setTimeout(end, ms, null)),
        end: (stalled = "release") => void (ends[index] ??= stalled),
      };
    },
  };
  const interval = { lastMs: 1, maxGapMs: 1, isSteady: true };
  const summary = {
    name: "db",
    protocol,
    isSilent,
    interval,
    operations: operations.map((each) => ({
      name: each.replace(/[+-]/, ""),
      carriesInput: each.endsWith("+"),
      interval: { ...interval, isSteady: !each.endsWith("-") },
    })),
  };
  const player = new PlanPlayer({
    target,
    scenarios: COMBINATIONS,
    application: {
      ...target.application,
      dependencies,
      calls: new Map([["db", summary]]),
      hasPendingInput: () => hasPendingInput,
    },
    onNext: () => undefined,
    onResult: (result) => results.push(result),
  });
  const play = (...steps: PlanStep[]) =>
    Promise.all([player.play(steps, () => undefined), vi.runAllTimersAsync()]);
  return { target, rules, ends, results, play };
}

const trigger = { endpoint: "db", timeoutMs: 1 };
const RESET = { kind: "dependency-reset" } as const;

describe("the call that gets a fault", () => {
  test.for<[string, string[], Partial<CallRule>]>([
    ["dependency-error", ["SELECT", "UPDATE", "INSERT+"], { operation: "INSERT", input: "any" }],
    ["dependency-error", ["SELECT+", "COMMIT+", "INSERT+"], { operation: "INSERT" }],
    ["dependency-error", ["SELECT", "INSERT"], { operation: "INSERT", input: undefined }],
    ["dependency-lost-response", ["INSERT+", "COMMIT+"], { operation: "COMMIT" }],
    ["dependency-lost-response", ["COMMIT", "INSERT+"], { operation: "INSERT" }],
  ])("in %s, among %j, is %j", async ([scenario, operations, expected]) => {
    const { rules, play } = setUp({ operations });
    await play({ scenario });
    expect(rules[0]).toMatchObject(expected);
  });

  test.for<[string[]]>([[["INSERT+", "WITH"]], [["SELECT+"]]])(
    "is the write that the step names, among %j",
    async ([operations]) => {
      const { rules, play } = setUp({ operations });
      await play({ scenario: "dependency-error", endpoint: "db", operation: "WITH" });
      const rule = { operation: "WITH", fault: { error: "40P01" } };
      expect(rules).toMatchObject([rule, rule]);
    },
  );

  test("is any call if none with an id comes", async () => {
    const { rules, ends, results, play } = setUp({ isHit: ({ input }) => input === undefined });
    await play({ trigger, fault: RESET });
    expect(rules.map(({ input }) => input)).toEqual(["any", undefined]);
    expect(ends).toEqual(["release", "release"]);
    expect(results).toMatchObject([{ metTraffic: true }]);
  });

  test("is none without an id while no input is in flight (rule stated-scope)", async () => {
    const { rules, results, play } = setUp({ operations: ["GET"], hasPendingInput: false });
    await play({ trigger, fault: RESET });
    expect([rules, results[0]?.metTraffic]).toEqual([[], false]);
  });

  test.for([true, false])(
    "in a single deadlock is a later statement of a transaction, if one comes: %j",
    async (comes) => {
      const isHit = ({ followsInput }: CallRule) => comes || followsInput === undefined;
      const { rules, ends, play } = setUp({ operations: ["INSERT+", "COMMIT+"], isHit });
      await play({ scenario: "dependency-flaky", durationMs: 0 });
      expect(rules.slice(0, comes ? 2 : 3)).toMatchObject([
        { operation: "COMMIT", fault: { action: "stall" } },
        { followsInput: true, fault: { error: "40P01" } },
        ...(comes ? [] : [{ operation: "INSERT", fault: { error: "40P01" } }]),
      ]);
      expect(ends).not.toContain("discard");
    },
  );

  test("is the trigger's occurrence", async () => {
    const { rules, play } = setUp();
    await play({ trigger: { ...trigger, occurrence: 3 }, fault: RESET });
    expect(rules.map(({ fault }) => fault.action)).toEqual(["stall", "stall", "drop-request"]);
  });
});

describe("a fault on a dependency", () => {
  test("for one id is repeated only for that, and is recorded until it ends", async () => {
    const { target, rules, play } = setUp();
    const fault = { kind: "dependency-error", error: "40P01" } as const;
    await play({ trigger, fault, repeatMs: 5_000, sameInput: true });
    expect(rules[1]).toMatchObject({ input: 7, fault: { action: "error", error: "40P01" } });
    expect(target.calls.slice(1, 4)).toEqual([
      "Each INSERT call to db with one id failed with 40P01",
      "[] for 5000 ms",
      "end of the fault on the dependency",
    ]);
  });

  test.for<[string, string[]]>([
    ["only reads", ["SELECT+"]],
    ["wrote only at its start", ["SELECT+", "INSERT-"]],
  ])("is a reset instead of a deadlock if the application %s", async ([, operations]) => {
    const isHit = ({ fault }: CallRule) => fault.action !== "error";
    const { rules, results, play } = setUp({ operations, isHit });
    await play({ scenario: "dependency-error", timeoutMs: 1 });
    expect(rules.at(-1)?.fault.action).toBe("drop-request");
    expect(results).toMatchObject([{ metTraffic: true }]);
  });

  test("that needs a response has nothing to test at a silent server", async () => {
    const { rules, results, play } = setUp({ protocol: "tcp", isSilent: true });
    await play(
      ...["lost-response", "slow", "down"].map((name) => ({ scenario: `dependency-${name}` })),
    );
    expect(results.map(({ isSkipped }) => isSkipped)).toEqual([true, true, undefined]);
    expect(rules.map(({ fault }) => fault.action)).toEqual(["down"]);
  });

  test("has nothing to test in a protocol that lacks its error", async () => {
    const { rules, results, play } = setUp({ protocol: "tcp" });
    await play(
      { scenario: "http-429" },
      { trigger, fault: { kind: "dependency-error", error: "503" } },
    );
    expect([rules, results.map(({ isSkipped }) => isSkipped)]).toEqual([[], [true, true]]);
  });
});

const OUTCOMES = [...COMBINATIONS].flatMap(([name, { state, fault }]) =>
  state === STATES.steady
    ? Object.entries(fault.outcomes ?? {}).map(([protocol, each]) => ({
        name,
        protocol,
        step: { fault: each },
      }))
    : [],
);

test.for(OUTCOMES)("$name for $protocol is a valid step that ends", async (outcome) => {
  const { rules, ends, results, play } = setUp({
    protocol: outcome.protocol as DependencyProtocol,
  });
  await play(...parsePlan("plan", { version: 1, steps: [{ trigger, ...outcome.step }] }).steps);
  expect(results).toMatchObject([{ metTraffic: true }]);
  expect(results[0]?.isSkipped).toBeUndefined();
  expect(Object.keys(ends)).toHaveLength(rules.length);
});
