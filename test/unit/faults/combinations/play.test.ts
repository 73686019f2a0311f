import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { ClusterError } from "../../../../src/client/errors.ts";
import type { ApplicationControl } from "../../../../src/faults/model/application.ts";
import { COMBINATIONS } from "../../../../src/faults/combinations/table.ts";
import { SCHEMA_REGISTRY } from "../../../../src/faults/model/dependency.ts";
import type { ScenarioStep } from "../../../../src/faults/model/plan.ts";
import { TRIGGER_APIS, type TriggerApi } from "../../../../src/faults/model/fault-target.ts";
import { FakeTarget } from "../fake-target.ts";
import { type Changes, OUTPUT, play } from "./support.ts";

const SIGTERM = "application-restart of worker#2 | SIGTERM";
const RESUME = "expire 40000 and abort | resume";
const REBALANCE = '{"kind":"rebalance","group":"billing"}';
const WRITE_ERROR = "Produce orders error NOT_ENOUGH_REPLICAS";
const PARTITION_ERROR = "Produce orders 0 error NOT_ENOUGH_REPLICAS";
const HANG = "stall INSERT any | stall 7";
const END_OF_HANG = "end of stall INSERT any | end of stall 7";

const atDb = (scenario: string): ScenarioStep => ({ scenario, endpoint: "db" });

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

describe("the order of operations", () => {
  test.for<[string | ScenarioStep, TriggerApi[], Changes, string]>([
    ["write-outage", ["Produce"], {}, `${WRITE_ERROR} | +35 s | end of ${WRITE_ERROR}`],
    [
      { scenario: "write-outage", outageMs: 700 },
      ["Produce"],
      {},
      `${WRITE_ERROR} | +0.7 s | end of`,
    ],
    [
      { scenario: "write-outage", outageMs: 700, durationMs: 900 },
      ["Produce"],
      {},
      `${WRITE_ERROR} | +0.9 s | end of`,
    ],
    [
      "dependency-down",
      [],
      {},
      "down INSERT any | The dependency db shut down with 57P01 | +35 s | end of down",
    ],
    ["waiting/none", ["Fetch", "Produce"], {}, "hold 1 | +12 s | release held 1"],
    [atDb("waiting/none"), [], {}, `${HANG} | One call to db hung | +12 s | ${END_OF_HANG}`],
    [
      "waiting/rebalance",
      ["Heartbeat", "Produce"],
      {},
      `hold 1 | ${REBALANCE} | +5 s | release held 1`,
    ],
    [
      atDb("waiting/eviction"),
      [],
      {},
      `${HANG} | One call to db hung | evict 5 | +5 s | ${END_OF_HANG}`,
    ],
    [
      atDb("application-restart"),
      [],
      { exitMs: 20_000 },
      `${HANG} | ${SIGTERM} | +8 s | ${END_OF_HANG} | +12 s | expire 5`,
    ],
    [
      atDb("application-restart"),
      [],
      { exitMs: 20_000, application: { survivesKill: false } },
      `${HANG} | ${SIGTERM} | +0.5 s | ${END_OF_HANG}`,
    ],
    [
      "retrying/sigterm",
      ["Fetch", "Produce"],
      { exitMs: 9_000 },
      `${PARTITION_ERROR} | +1 s | ${SIGTERM} | +3 s | end of ${PARTITION_ERROR} | +6 s | ${RESUME}`,
    ],
    [
      atDb("retrying/rebalance"),
      [],
      {},
      `error INSERT any | error 7 | The calls to db for one input failed with 40P01 | burst | ${REBALANCE} | +5 s | end of error INSERT any | end of error 7`,
    ],
    [
      atDb("retrying/kill"),
      [],
      {},
      "failed with 40P01 | +3 s | SIGSTOP | discard error INSERT any | discard error 7 | application-crash of worker#2 | SIGKILL",
    ],
    [
      "starting/slow-metadata",
      ["Fetch", "Metadata", "Metadata"],
      {},
      `${SIGTERM} | expire 40000 and abort | Metadata delay-response 3000 | resume | +3 s | end of Metadata`,
    ],
    [
      "starting/dependency-down",
      [],
      {},
      `${SIGTERM} | expire 5 and abort | down | resume | The dependency db shut down with 57P01 | +5 s | end of down`,
    ],
    [
      "starting/leaders-move",
      ["Fetch", "Fetch", "Fetch"],
      {},
      `${SIGTERM} | ${RESUME} | move to 1`,
    ],
    ["backlog", ["Fetch", "Fetch"], {}, "pile up 1000 within 30000"],
    [
      "backlogged/sigterm",
      ["Fetch", "Fetch"],
      { feed: { haveArrived: () => false } },
      `pile up 1000 within 30000 | +1 s | ${SIGTERM} | ${RESUME}`,
    ],
    [
      "idle/sigterm",
      ["Fetch"],
      {},
      `silence | input | markers | +12 s | ${SIGTERM} | ${RESUME} | input | end of silence`,
    ],
  ])("in %j at %j with %j", async ([step, requests, changes, expected]) => {
    const { hasPlayed, calls } = await play(step, requests, changes);
    expect(calls).toContain(expected);
    expect([hasPlayed, calls.includes("skip")]).toEqual([true, false]);
  });
});

test.for<[string, TriggerApi[], number, string]>([
  [
    "write-error",
    ["Produce"],
    2_000,
    `${WRITE_ERROR} | +1.5 s | end of ${WRITE_ERROR} | ${RESUME}`,
  ],
  [
    "commit-error",
    ["OffsetCommit"],
    9_000,
    "OffsetCommit error COORDINATOR_NOT_AVAILABLE | +3 s | end of",
  ],
  [
    "dependency-error",
    [],
    2_000,
    "Each INSERT call to db failed with 40P01 | +1.5 s | end of error",
  ],
])(
  "stopping/%s comes after the signal, and ends with the process at the latest",
  async ([fault, requests, exitMs, expected]) => {
    const { calls } = await play(`stopping/${fault}`, requests, { exitMs });
    expect(calls).toContain(`${SIGTERM} | +0.5 s`);
    expect(calls.split("SIGTERM")[1]).toContain(expected);
  },
);

test("a call that fails during a shutdown is a hit, although the process exits before any further call", async () => {
  const db = { name: "db", protocol: "postgresql" } as const;
  const call = { ...db, id: 1, clientPort: 5, endpoint: "db", operation: "INSERT", inputs: [7] };
  const dependencies: ApplicationControl["dependencies"] = {
    list: () => [db],
    add({ fault }) {
      const hits = fault.action === "stall" ? [call] : [];
      return { hits, waitForHit: () => Promise.resolve(hits[0] ?? null), end: () => undefined };
    },
  };
  const result = await play("stopping/dependency-error", [], { application: { dependencies } });
  expect(result.hasPlayed).toBe(true);
  expect(result.calls).not.toContain("skip");
});

describe("a request whose sender is a driver, or has exited,", () => {
  function playWithoutSender(scenario: string, requests: TriggerApi[]) {
    const target = new FakeTarget(requests);
    const instanceAt = (port: number | null) =>
      port === null ? target.application.instanceAt(port) : Promise.resolve(null);
    return play(scenario, target, { application: { instanceAt } });
  }

  test("is not discarded for the kill of another process", async () => {
    const result = await playWithoutSender("steady/kill", ["Produce", "Produce"]);
    expect(result).toMatchObject({ hasPlayed: false, calls: "" });
  });

  test("does not count as the first work of an instance that has started", async () => {
    const { calls } = await playWithoutSender("starting/leaders-move", ["Fetch", "Fetch", "Fetch"]);
    expect(calls).toContain("application-restart of worker#1");
    expect(calls).toContain("release 2");
    expect(calls).not.toContain("move to");
  });
});

test("write-rejection does not restart a process that falls silent", async () => {
  const { calls, hasPlayed } = await play("write-rejection", ["Produce"]);
  expect([hasPlayed, calls.includes("SIGTERM")]).toEqual([true, false]);
});

test.for<[string, Changes["application"], object]>([
  ["has nothing to test if no output can be held", { output: undefined }, { calls: "skip" }],
  ["misses if no output comes", { dependencies: undefined }, { hasPlayed: false }],
])("waiting/none %s", async ([, application = {}, expected]) => {
  expect(await play("waiting/none", ["Fetch", "Fetch"], { application })).toMatchObject(expected);
});

describe("stated-scope: a step does not hit", () => {
  test.for<[string, string, TriggerApi[], Changes["application"], RegExp]>([
    ["waiting/rebalance", "no output can be held", ["Heartbeat"], { output: undefined }, /^skip$/],
    [
      "revocation",
      "no output can be held",
      ["Heartbeat"],
      { output: undefined },
      /rebalance.*rebalance.* skip \| as rebalance-storm$/,
    ],
    [
      "application-restart",
      "no output comes",
      ["Fetch", "Fetch"],
      { dependencies: undefined },
      /SIGTERM .* skip \| as steady\/sigterm$/,
    ],
  ])("%s, if %s", async ([name, , requests, application = {}, expected]) => {
    expect((await play(name, requests, { application })).calls).toMatch(expected);
  });

  test("backlog, if no input was accepted", async () => {
    const feed = { pileUp: () => Promise.resolve([]) };
    expect((await play("backlog", ["Fetch", "Fetch"], { feed })).hasPlayed).toBe(false);
  });

  test.for<[ScenarioStep, object]>([
    [{ scenario: "steady/rebalance" }, { hasPlayed: false }],
    [{ scenario: "rebalance-storm" }, { hasPlayed: false }],
    [
      atDb("retrying/rebalance"),
      { calls: expect.stringMatching(/skip \| as retrying\/none$/) as string },
    ],
  ])("%j, if the group has no members", async ([step, expected]) => {
    const target = new FakeTarget(["Heartbeat"]);
    target.injectError = new ClusterError("INVALID_STATE", "It has no members.");
    expect(await play(step, target)).toMatchObject(expected);
  });
});

describe("the state retrying, with three partitions", () => {
  const feed = { partitionCount: () => 3 };
  const failedInputs = (calls: string) => calls.match(/(?<=\| error )\d+/g)?.map(Number);

  test("fails an input for each partition during the fault, in no more time than one", async () => {
    const { calls } = await play(atDb("retrying/rebalance"), [], { feed, inputs: [7, 8, 9, 10] });
    const [before = "", after = ""] = calls.split(` | ${REBALANCE} | +5 s | `);
    expect(failedInputs(before)).toEqual([7, 8, 9]);
    expect(before).toMatch(/for up to 3 inputs failed with 40P01 .* burst/);
    expect(`${before} ${after}`).not.toContain("+");
    expect(after.match(/(?<=end of error )\d+/g)).toEqual(["7", "8", "9"]);
  });

  test("lets the input behind a retry succeed, if the application has reached no other partition", async () => {
    const { calls } = await play(atDb("retrying/rebalance"), [], { feed, inputs: [7] });
    expect(failedInputs(calls)).toEqual([7]);
    expect(calls).toContain(`end of error INSERT any | ${REBALANCE}`);
  });

  test.for<[string, string, Changes["feed"]]>([
    ["a kill", "retrying/kill", feed],
    ["a feed that is no topic", "retrying/rebalance", { ...feed, topic: null }],
  ])("fails one input with %s", async ([, name, own]) => {
    const { calls } = await play(atDb(name), [], { feed: own!, inputs: [7, 8, 9] });
    expect(failedInputs(calls)).toEqual([7]);
    expect(calls).not.toContain("burst");
  });
});

describe("the strength of a step", () => {
  test("is the size of its backlog, which a plan can state", async () => {
    expect((await play("backlog", ["Fetch", "Fetch"])).strength).toEqual({ inputCount: 2 });
    const { calls } = await play({ scenario: "backlog", inputCount: 2 }, ["Fetch", "Fetch"]);
    expect(calls).toMatch(/pile up 2$/);
  });

  test("is the time of a hold that slow commits have extended", async () => {
    const application = { output: { ...OUTPUT, commitIntervalMs: 30_000 } };
    const { strength } = await play(atDb("application-crash"), [], { application });
    expect(strength).toEqual({ durationMs: 60_000 });
    const { calls } = await play({ ...atDb("application-crash"), ...strength }, []);
    expect(calls).toContain("+60 s | SIGSTOP");
  });
});

describe("the state idle", () => {
  /** The inputs are 1 before the markers, 4 with them, and 5 after the fault. */
  function playIdle(missing: readonly number[], markers: readonly (number | null)[] = [4]) {
    const inputs = [1, 5];
    const feed: Changes["feed"] = {
      send: () => Promise.resolve(inputs.splice(0, 1)),
      endWithMarkers: () => Promise.resolve(markers),
      haveArrived: (some) => some.every((input) => input !== null && !missing.includes(input)),
    };
    return play("idle/leaders-move", ["Fetch"], { feed });
  }

  test.for<[string, number[], string]>([
    [
      "waits for output that a silence without the fault has delivered",
      [5],
      "move to 1 | +7 s | wait while idle",
    ],
    ["only warns if all output needs later input", [1, 4, 5], "+7 s | warning | move to 1"],
    ["only warns if the output before a marker does", [4, 5], "+7 s | warning | move to 1"],
  ])("%s", async ([, missing, expected]) => {
    expect((await playIdle(missing)).calls).toBe(`silence | ${expected} | end of silence`);
  });

  test("waits until a slow application has worked off its backlog", async () => {
    const startMs = Date.now();
    const arrivedCount = () => Math.floor((Date.now() - startMs) / 1_000);
    const feed = { arrivedCount, haveArrived: () => arrivedCount() >= 30 };
    const { calls } = await play("idle/leaders-move", ["Fetch"], { feed });
    expect(calls).toBe("silence | input | +30 s | markers | move to 1 | input | end of silence");
  });

  test("does not warn of inputs whose transactions were denied", async () => {
    expect((await playIdle([], [null])).calls).toBe("silence | move to 1 | end of silence");
  });
});

test("the state waiting gives a second leader to the sink at which it aims", async () => {
  const target = new FakeTarget(["Produce", "Produce"]);
  target.partitions = [0, 1].map((partition) => ({
    topic: "audit",
    partition,
    leader: 1,
    isr: [1, 2],
  }));
  const { calls } = await play({ scenario: "waiting/none", topic: "audit" }, target);
  expect(calls).toContain("move to 2 | hold 1");
});

describe("an outage", () => {
  test.for([
    ["write-outage", false, "+7 s"],
    ["dependency-down", false, "+7 s"],
    // Such an application may have a durable buffer.
    ["write-outage", true, "+35 s"],
  ] as const)(
    "in %s, with a commit past a missing output after 7 s and earlier ones: %s, ends at %s",
    async ([name, hasCommittedEarly, end]) => {
      const output = { ...OUTPUT, hasCommittedEarly };
      const earlyCommit = { topic: "orders", partition: 0, offset: 7, clientPort: 40_000 };
      setTimeout(() => Object.assign(output, { earlyCommit, hasCommittedEarly: true }), 6_950);
      const { calls } = await play(name, ["Produce"], { application: { output } });
      expect(calls).toContain(`${end} | end of`);
    },
  );

  test("ends with the run", async () => {
    const endMs = Date.now() + 2_000;
    const session = { isCancelled: () => Promise.resolve(Date.now() >= endMs) };
    expect((await play("write-outage", ["Produce"], { session })).calls).toContain("+2 s | end of");
  });
});

test("the writes of an error path fail from before the step until after it", async () => {
  const errorPath = [{ topic: "retries" }, { endpoint: "db", operation: "DELETE" }];
  const retries = "Produce error NOT_LEADER_OR_FOLLOWER retries";
  expect((await play({ scenario: "write-outage", errorPath }, ["Produce"])).calls).toBe(
    `drop-request DELETE | ${retries} | ${WRITE_ERROR} | +35 s | end of ${WRITE_ERROR} | end of drop-request DELETE | end of ${retries}`,
  );
});

test("a hold and an error path end if the fault fails", async () => {
  const target = new FakeTarget([]);
  target.injectError = new Error("no cluster");
  const step = {
    ...atDb("waiting/rebalance"),
    errorPath: [{ endpoint: "db", operation: "DELETE" }],
  };
  await expect(play(step, target)).rejects.toThrow("no cluster");
  expect(target.calls.join(" | ")).toContain(
    `${END_OF_HANG} | end of the fault on the dependency | end of drop-request DELETE`,
  );
});

test("the state starting has nothing to test if the new process sends no such request", async () => {
  expect((await play("starting/slow-metadata", ["Fetch"])).calls).toMatch(
    /skip.*resume|resume.*skip/,
  );
});

test("schema-registry-error restarts each caller, and fails only the registry", async () => {
  const target = new FakeTarget([]);
  const call = {
    id: 1,
    clientPort: 5,
    endpoint: SCHEMA_REGISTRY,
    protocol: "http",
    operation: "GET",
    inputs: [],
  } as const;
  const schemaRegistry: ApplicationControl["schemaRegistry"] = {
    callers: async () => [
      (await target.application.instanceAt(null))!,
      (await target.application.instanceAt(5))!,
    ],
    add: () => ({ hits: [call], waitForHit: () => Promise.resolve(call), end: () => undefined }),
  };
  const { calls, sentences } = await play("schema-registry-error", target, {
    application: { schemaRegistry },
  });
  expect(calls).toMatch(
    /restart of worker#1 .* 503 \| \+8 s \| application-restart of worker#2 .* 503$/,
  );
  expect(sentences).toContain("Each GET call to the schema registry failed with 503.");
});

test("each state hits with each fault that it does not rule out", async () => {
  const all = Object.keys(TRIGGER_APIS) as TriggerApi[];
  const failed: string[] = [];
  for (const [scenario, { isForSchemaRegistry, fault }] of COMBINATIONS) {
    if (isForSchemaRegistry) continue;
    const step = { scenario, durationMs: 0 };
    const { hasPlayed, calls } = await play(step, [...all, ...all, ...all, ...all], {
      protocol: fault.outcomes !== undefined && !fault.outcomes.http ? "postgresql" : "http",
    });
    if (!hasPlayed || calls.includes("skip")) failed.push(`${scenario}: ${calls}`);
  }
  expect(failed).toEqual([]);
});
