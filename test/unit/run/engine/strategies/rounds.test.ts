import { describe, expect, test } from "vitest";
import { ObservedTraffic } from "../../../../../src/audit/checks/processes/process-traffic.ts";
import { configOf } from "../../../../../src/run/engine/config/config.ts";
import type { RunOptions } from "../../../../../src/run/engine/options/options.ts";
import { Rounds, scenariosOf } from "../../../../../src/run/engine/strategies/rounds.ts";
import type { ScenarioStep } from "../../../../../src/faults/model/plan.ts";
import { BUILT_IN_SCENARIOS } from "../../../../../src/faults/scenarios/built-in.ts";
import type { RunFact, StepOutcome } from "../../../../../src/timeline/run-events.ts";
import { ScriptedRun } from "../../../audit/checks/support/scripted-run.ts";

function setUp(faults: string, options: RunOptions = { repeat: true }, seed = 1) {
  const traffic = new ObservedTraffic();
  const commits = { hasCommittedEarly: false };
  const rounds = new Rounds(
    { traffic, commits: commits as never },
    { names: faults.split(","), seed },
    configOf({ command: ["app"], ...options }),
  );
  let timeMs = 1_000_000;
  const append = (fact: RunFact): void => {
    for (const reader of [traffic, rounds]) reader.read({ ...fact, timeMs });
  };
  /** Sends `count` requests, one each second. */
  const send = (api: string, { topic = "orders", acks = -1, count = 1 } = {}): void => {
    for (let index = 0; index < count; index += 1) {
      timeMs += 1_000;
      const request = {
        api,
        apiVersion: 1,
        clientId: "app",
        correlationId: 1,
        fault: null,
        errors: null,
        timestampMs: timeMs,
        groups: [],
        transactionalIds: [],
        topics: [{ topic, partitions: [0] }],
        sender: { port: 1, acks, timeoutMs: 0 },
      };
      append({ kind: "request", process: "application", request });
    }
  };
  const next = () => rounds.next(45_000).flatMap(({ steps }) => steps as ScenarioStep[]);
  /** Plays the rest of the round, and returns each scenario with its topic. */
  const finishRound = (outcome: StepOutcome = "hit"): string[] => {
    const played: string[] = [];
    for (let steps; (steps = next()).length > 0;) {
      for (const { scenario, topic = "" } of steps) {
        played.push(`${scenario} ${topic}`.trim());
        append({ kind: "step-end", name: scenario, steps: [], outcome });
      }
    }
    return played;
  };
  /** Ends a round when the duration has `leftMs` left. */
  const endRound = (leftMs = 0) =>
    rounds.waitForMore((condition) => {
      while (!condition(timeMs)) timeMs += 1_000;
      return Promise.resolve();
    }, timeMs + leftMs);
  return { commits, rounds, endRound, append, send, next, finishRound };
}

describe("a round", () => {
  test("has only the scenarios for a consumer's requests, and grows when it commits", () => {
    const { send, rounds, finishRound } = setUp("default");
    send("Fetch");
    send("Heartbeat");
    expect(finishRound()).toEqual(["leader-crash", "rebalance-storm", "failover-outage"]);
    send("OffsetCommit");
    expect(finishRound()).toEqual(["coordinator-failover"]);
    expect(rounds.planned()).toHaveLength(4);
  });

  test.for<[string, string, RunOptions, string[]]>([
    ["Fetch", "default", {}, ["failover-outage"]],
    ["Produce", "default", {}, ["power-loss-all orders", "failover-outage"]],
    ["Produce", "default", { profile: "kafka" }, ["failover-outage"]],
  ])("takes all nodes down for %s requests, under %s with %j", ([api, faults, options, names]) => {
    const { send, finishRound } = setUp(faults, { service: true, ...options });
    send(api, { count: 5 });
    expect(finishRound().filter((name) => /^power-loss|-outage$/.test(name))).toEqual(names);
  });

  test.for([
    [true, ["steady/eviction", "leader-crash"]],
    [false, ["leader-crash"]],
  ] as const)(
    "before the first heartbeat of a member, with isService=%s, has the steps %j",
    ([isService, names]) => {
      const { append, send, finishRound } = setUp("steady/eviction,leader-crash", {
        service: isService,
      });
      append({
        ...new ScriptedRun().events.find(({ kind }) => kind === "run-begin"),
        isService,
      } as RunFact);
      for (const api of ["JoinGroup", "SyncGroup", "Fetch", "OffsetCommit"]) send(api);
      expect(finishRound()).toEqual(names);
    },
  );

  test("leaves a set's scenario that changes the cluster for good until after the last round", async () => {
    const { send, rounds, finishRound, endRound } = setUp("default", { feed: "topic:orders" });
    send("Fetch");
    expect(finishRound()).not.toContain("added-input-partition");
    await endRound(60_000);
    expect(finishRound()).not.toContain("added-input-partition");
    expect(rounds.planned().map(({ id }) => id)).not.toContain("added-input-partition");
    expect(await endRound()).toBe(true);
    expect(finishRound()).toEqual(["added-input-partition", "invalid-input"]);
    expect(rounds.planned().map(({ id }) => id)).toContain("added-input-partition");
    expect(await endRound()).toBe(false);
  });

  test.for([
    [
      ["api", "worker#1", "worker#2"],
      [undefined, "api", "worker"],
    ],
    [["worker#1", "worker#2"], [undefined]],
  ] as const)(
    "kills each program of %j if there are several, but no driver or job",
    ([names, expected]) => {
      const { append, send, next, rounds } = setUp("default", { feed: "topic:orders" });
      for (const process of ["seed", ...names]) append({ kind: "process-start", process });
      append({ kind: "process-start", process: "load", isDriver: true });
      append({ kind: "process-exit", process: "seed", ownCode: 0 });
      send("Fetch", { count: 5 });
      const played = Array.from({ length: 40 }, next).flat();
      const crashes = played.filter(({ scenario }) => scenario === "application-crash");
      expect(crashes.map(({ process }) => process)).toEqual(expected);
      expect(rounds.planned().filter(({ id }) => id.startsWith("application-crash"))).toHaveLength(
        expected.length,
      );
    },
  );

  test("no longer plans a set's last scenarios when a block has ended the run", async () => {
    const { append, send, next, rounds, finishRound, endRound } = setUp("all", {
      feed: "topic:orders",
    });
    send("Fetch");
    finishRound();
    await endRound();
    next();
    append({ kind: "given-up", input: 0 });
    const ids = rounds.planned().map(({ id }) => id);
    expect(ids).toContain("added-input-partition");
    expect(ids).not.toContain("invalid-input");
  });

  test("aims at a careless writer too, although a careful one writes first and more", () => {
    const { send, finishRound } = setUp("unreplicated-tail");
    send("Produce", { topic: "in", count: 5 });
    send("Produce", { topic: "out", acks: 1 });
    expect(finishRound()).toEqual(["unreplicated-tail in", "unreplicated-tail out"]);
  });

  test.for([
    [{}, []],
    [{ minInsyncReplicas: 1 }, []],
    [{ minInsyncReplicas: 1, flushMessages: null }, ["isr-shrink-power-loss rare"]],
    [{ isUncleanElectionEnabled: true }, ["unclean-election rare"]],
    [{ isUncleanElectionEnabled: true, replicationFactor: 1 }, []],
  ] as const)("for a written topic with %j adds %j", ([config, expected]) => {
    const { send, append, finishRound } = setUp("default");
    const safe = {
      replicationFactor: 3,
      minInsyncReplicas: 2,
      flushMessages: 1,
      isUncleanElectionEnabled: false,
    };
    send("Produce", { topic: "busy", count: 5 });
    send("Produce", { topic: "rare" });
    finishRound();
    append({ kind: "topic-config", topic: "busy", config: safe });
    append({ kind: "topic-config", topic: "rare", config: { ...safe, ...config } });
    expect(finishRound()).toEqual(expected);
  });

  test("begins without a gap up to the first long scenario for a short command", () => {
    const { send, next } = setUp("default", {});
    send("Produce");
    const steps = next();
    expect(steps.map(({ scenario, pauseMs }) => [scenario, pauseMs !== undefined])).toEqual([
      ["lost-ack", false],
      ["retriable-errors", false],
      ["leader-move", false],
      ["unreplicated-tail", true],
    ]);
  });

  test("ends a point without a pause if a sink shows the recovery", () => {
    const { send, next } = setUp("lost-ack", { feed: "topic:orders", expect: ["topic:out"] });
    send("Produce");
    expect(next()).toMatchObject([{ pauseMs: 0 }]);
  });

  test("writes the length of an outage into its steps, for a replay", () => {
    const { send, next } = setUp("long-outage", { outageMs: 700 });
    send("Produce");
    expect(next()).toMatchObject([{ outageMs: 700 }]);
  });

  test("does not wait again for requests that have ceased, although it has planned for them", () => {
    const { send, rounds, finishRound } = setUp("lost-ack,zombie-leader,coordinator-failover");
    send("Produce");
    expect(finishRound("missed")).toEqual(["lost-ack orders"]);
    expect(rounds.planned()).toHaveLength(2);
  });

  test("gives a scenario that has missed one more try when its requests resume", () => {
    const { send, finishRound } = setUp("lost-ack");
    const tries = [1, 2, 3].map(() => {
      send("Produce");
      return finishRound("missed");
    });
    expect(tries).toEqual([["lost-ack orders"], ["lost-ack orders"], []]);
  });

  test("after the first has every scenario once, in an order that the seed determines", async () => {
    const secondRoundOf = async (seed: number) => {
      const { send, finishRound, endRound } = setUp("all", {}, seed);
      send("Produce");
      const first = finishRound();
      await endRound(60_000);
      const second = finishRound();
      expect(second.toSorted()).toEqual(first.toSorted());
      return second;
    };
    expect(await secondRoundOf(7)).toEqual(await secondRoundOf(7));
    expect(await secondRoundOf(7)).not.toEqual(await secondRoundOf(8));
  });
});

test("stated-scope: for a service with a sink, a set plans only for requests that recur", () => {
  const { rounds, send } = setUp("default", { feed: "topic:in", expect: ["file:out"] });
  const plannedIds = () => rounds.planned().map(({ id }) => id);
  send("Produce");
  expect(plannedIds()).toEqual([]);
  send("Produce", { count: 5 });
  expect(plannedIds()).toContain("lost-ack with acks=all");
});

test.for<[string, { sinks: string[]; input: number; writes: number }, boolean]>([
  ["new input has reached each sink", { sinks: ["file:a", "file:b"], input: 1, writes: 0 }, false],
  ["it has reached only one", { sinks: ["file:a"], input: 1, writes: 0 }, true],
  ["only older input has arrived", { sinks: ["file:a", "file:b"], input: 0, writes: 0 }, true],
  ["another topic was written", { sinks: ["file:a", "file:b"], input: 1, writes: 1 }, true],
])(
  "stated-scope: a set's scenarios for writes after a miss during which %s",
  ([, { sinks, input, writes }, arePlanned]) => {
    const options = { feed: "topic:in", expect: ["file:a", "file:b"] };
    const { rounds, send, append, next } = setUp("default,leader-move", options);
    send("Produce", { count: 6 });
    send("Fetch");
    append({ kind: "input", id: "a", partition: 0 });
    while (next()[0]!.scenario !== "lost-ack");
    append({ kind: "step-begin", names: ["lost-ack"] });
    append({ kind: "input", id: "b", partition: 0 });
    send("Produce", { topic: "other", count: writes });
    for (const sink of sinks)
      append({ kind: "sink-read", sink, arrived: [input], arrivalCount: 1, error: null });
    append({ kind: "step-end", name: "lost-ack", steps: [], outcome: "missed" });
    const ids = rounds.planned().map(({ id }) => id);
    expect(ids.includes("lost-ack with acks=all")).toBe(arePlanned);
    expect(ids, "the user has named it").toContain("leader-move with acks=all");
  },
);

test("stated-scope: writes that begin after the last round add nothing to the plan", async () => {
  const { rounds, send, finishRound, endRound } = setUp("default", {
    feed: "topic:in",
    expect: ["file:out"],
  });
  send("Fetch", { count: 6 });
  finishRound();
  await endRound();
  const planned = rounds.planned();
  send("Produce", { count: 6 });
  await endRound();
  expect(rounds.planned()).toEqual(planned);
  expect(planned.map(({ id }) => id)).toContain("added-input-partition");
});

test("the option skip leaves a scenario out of a set", () => {
  expect(setUp("default").rounds.fromSets).toContain("lost-ack");
  expect(setUp("default", { skip: ["lost-ack"] }).rounds.fromSets).not.toContain("lost-ack");
});

test.for([
  [true, "leader-stays-down"],
  [false, "leader-crash"],
] as const)(
  "the quick set kills a broker and has an outage under a consumer that writes no topic (service: %s)",
  ([isService, kill]) => {
    const { send, finishRound } = setUp("quick", { service: isService });
    send("Fetch");
    expect(finishRound()).toEqual(expect.arrayContaining([kill, "failover-outage"]));
  },
);

test("the quick set kills at an early commit once it has seen one, if it cannot hold the output", () => {
  const step = "application-crash-after-early-commit";
  const options = { feed: "topic:orders", expect: ["file:invoices.log"] };
  const { send, finishRound, commits, rounds } = setUp("quick", options);
  for (const api of ["Fetch", "OffsetCommit"]) send(api, { count: 3 });
  expect(finishRound()).not.toContain(step);
  expect(rounds.leftOutByQuick()).toContain(step);
  commits.hasCommittedEarly = true;
  expect(finishRound()).toEqual([step]);
  expect(rounds.leftOutByQuick()).not.toContain(step);
});

test.for(["default", "quick,default", "all,quick", "lost-ack"])("%s is no quick run", (faults) => {
  expect(setUp(faults).rounds.leftOutByQuick()).toBeNull();
});

test("a set has only the scenarios that the target can do", () => {
  const { fromSets } = setUp("all", { target: "kafka", service: true }).rounds;
  expect(fromSets).toContain("lost-ack");
  expect(fromSets).not.toContain("full-disk");
});

describe("a dependency", () => {
  const options = { feed: "topic:in", expect: ["topic:out"], dependencies: ["db=localhost:1"] };
  const callTo = (endpoint: string, inputs: number[]): RunFact => ({
    kind: "dependency-call",
    endpoint,
    protocol: "tcp",
    operation: "call",
    inputs,
    clientPort: 1,
    startMs: 1,
    status: null,
    fault: null,
    effect: "applied",
  });

  test("gets the default scenarios without any Kafka request, and must meet them", () => {
    const { append, rounds, finishRound } = setUp("default", options);
    for (const input of [0, 1]) append(callTo("db", [input]));
    const names = [
      ...["starting/dependency-down", "stopping/dependency-error"],
      ...["error", "flaky", "lost-response", "down"].map((name) => `dependency-${name}`),
    ];
    expect(rounds.planned().map(({ id }) => id)).toEqual(names.map((name) => `${name} at db`));
    expect(finishRound()).toEqual(names);
  });

  /** Returns calls to PostgreSQL with one operation, a second apart. */
  const statements = (operation: string, count: number) =>
    Array.from({ length: count }, (_, input) => {
      const call = { protocol: "postgresql", operation, startMs: 1_000 * input, status: "00000" };
      return { ...callTo("db", [input]), ...call } as RunFact;
    });

  test("has its write held besides its COMMIT, which would take effect after a timeout", () => {
    const { append, send, rounds } = setUp("waiting/none", options);
    send("Fetch");
    for (const name of ["INSERT", "COMMIT", "OTHER"]) statements(name, 3).forEach(append);
    expect(rounds.next(45_000).concat(rounds.next(45_000), rounds.next(45_000))).toMatchObject([
      { id: "waiting/none at db" },
      { id: "waiting/none at db on INSERT" },
    ]);
  });

  test.for([
    ["dependency-error", { INSERT: 8, OTHER: 8 }, []],
    ["dependency-error", { SELECT: 9, INSERT: 8, COMMIT: 7 }, []],
    ["dependency-error", { INSERT: 8, WITH: 6, DELETE: 1 }, ["INSERT", "WITH"]],
    ["dependency-lost-response", { INSERT: 8, COMMIT: 7 }, ["INSERT"]],
  ] as const)("gets %s, after the calls %j, again at %j", ([name, counts, operations]) => {
    const { append, rounds, next } = setUp(name, options);
    for (const [operation, count] of Object.entries(counts))
      statements(operation, count).forEach(append);
    const expected = [undefined, ...operations];
    expect(expected.map(() => next()[0]!.operation)).toEqual(expected);
    expect(next()).toEqual([]);
    expect(rounds.planned().map(({ id }) => id)).toEqual([`${name} at db`]);
  });

  test.for([
    ["quick", 1],
    ["quick,default", 2],
    ["quick,dependency-lost-response", 2],
  ] as const)("with INSERT and COMMIT, under %s, loses %i responses", ([faults, count]) => {
    const { append, rounds } = setUp(faults, options);
    for (const name of ["INSERT", "COMMIT"]) statements(name, 8).forEach(append);
    expect(rounds.upcoming.filter((name) => name === "dependency-lost-response")).toHaveLength(
      count,
    );
  });

  test("is waited for only once at a write that only follows faults", () => {
    const { append, next } = setUp("dependency-error,dependency-lost-response", options);
    [...statements("INSERT", 20), ...statements("UPDATE", 5)].forEach(append);
    const aims: (string | undefined)[] = [];
    for (let step; (step = next()[0]) !== undefined;) {
      const startMs = 10_000 * aims.push(step.operation);
      append({ ...statements("UPDATE", 1)[0], startMs } as RunFact);
      const outcome = step.operation === "UPDATE" ? "missed" : "hit";
      append({ kind: "step-end", name: step.scenario, steps: [], outcome });
    }
    expect(aims).toEqual([undefined, "INSERT", "UPDATE", undefined, "INSERT"]);
  });

  test("that is the schema registry has its own scenario, which is not mentioned before a call", () => {
    const { append, rounds, finishRound } = setUp("default", options);
    expect([...rounds.fromSets, ...finishRound()].join()).not.toContain("schema-registry");
    append({ ...callTo("the schema registry", []), protocol: "http" } as RunFact);
    expect(finishRound()).toEqual(["schema-registry-error"]);
  });

  test("that is only called at a start is tried once, and not planned", () => {
    const { append, rounds, finishRound } = setUp("default", options);
    for (let count = 0; count < 20; count += 1) append(callTo("db", []));
    expect([rounds.planned(), finishRound("missed")]).toEqual([[], ["starting/dependency-down"]]);
  });

  test.for([false, true])(
    "without ids in its calls is planned if a restart has ended: %j",
    (hasEnded) => {
      const run = setUp("default", options);
      run.append({ kind: "phase", phase: "faults" });
      run.append({ kind: "process-start", process: "application" });
      if (hasEnded) run.send("Fetch");
      run.append({ kind: "step-begin", names: [] });
      for (let count = 0; count < 2; count += 1) run.append(callTo("db", []));
      expect(run.rounds.planned().some(({ id }) => id.endsWith("at db"))).toBe(hasEnded);
    },
  );

  test.for([false, true])(
    "whose calls have no ids is not planned if a process exits in their step: %j",
    (hasExited) => {
      const { append, rounds } = setUp("default", options);
      const name = "application-restart";
      append({ kind: "phase", phase: "faults" });
      append({ kind: "step-begin", names: [name] });
      for (let count = 0; count < 2; count += 1) append(callTo("db", []));
      expect(rounds.planned()).toEqual([]);
      if (hasExited) append({ kind: "process-exit", process: "application" });
      append({ kind: "step-end", name, steps: [], outcome: "hit" });
      expect(rounds.planned().length === 0).toBe(hasExited);
    },
  );

  test("that is only called at the final shutdown is not planned", () => {
    const { append, rounds } = setUp("default", options);
    for (const phase of ["faults", "stopping"] as const) append({ kind: "phase", phase });
    for (let count = 0; count < 2; count += 1) append(callTo("db", []));
    expect(rounds.planned()).toEqual([]);
  });

  /** Returns a run whose application writes to two sinks, another topic, a database and a cache without ids. */
  function withOutputs(faults: string) {
    const run = setUp(faults, { ...options, expect: ["topic:out", "topic:audit"] });
    for (const topic of ["out", "audit", "logs"]) run.send("Produce", { topic, count: 5 });
    for (const input of [0, 1]) [callTo("db", [input]), callTo("cache", [])].forEach(run.append);
    return run;
  }

  test.for([
    ["retrying/sigterm", [" to out", " to audit", " at db"]],
    ["write-outage", [" to out", " to audit"]],
    ["dependency-down", [" at db", " at cache"]],
    ["idle/sigterm", [""]],
  ] as const)("among other outputs gives %s the aims %j", ([name, labels]) => {
    const ids = withOutputs(name)
      .rounds.planned()
      .map(({ id }) => id);
    expect(ids).toEqual(labels.map((label) => name + label));
  });

  test.for(["quick", "quick,write-outage"])(
    "among other outputs has each default step either played or left out by %s",
    (faults) => {
      const { rounds } = withOutputs(faults);
      const leftOut = rounds.leftOutByQuick()!;
      expect(leftOut).toContain("dependency-down at db");
      const names = [...rounds.upcoming, ...leftOut.map((id) => id.split(" ")[0]!)];
      expect(names.toSorted()).toEqual(withOutputs("default").rounds.upcoming.toSorted());
    },
  );

  test("among other outputs gets each kind of step before any repetition, and no restart after the other steps", () => {
    const names = withOutputs("default")
      .finishRound()
      .map((each) => each.split(" ")[0]!);
    const isRestart = (name: string) => BUILT_IN_SCENARIOS.get(name)?.stage === "restarting";
    const stages = [names.filter(isRestart), names.filter((name) => !isRestart(name))];
    expect(stages.flat()).toEqual(names);
    for (const stage of stages) {
      const kinds = [...new Set(stage)];
      expect(stage.slice(0, kinds.length)).toEqual(kinds);
      expect(stage.length).toBeGreaterThan(kinds.length);
    }
  });

  test("among other outputs plays named steps stage by stage, so that no restart follows an error", () => {
    const names = withOutputs("dependency-down,retrying/sigterm")
      .finishRound()
      .map((each) => each.split(" ")[0]);
    expect(names.lastIndexOf("retrying/sigterm")).toBeLessThan(names.indexOf("dependency-down"));
  });

  describe("on an error path", () => {
    /** Plays a round in whose steps `provoke` writes, and returns the error path of each step. */
    function pathsOf(
      name: string,
      provoke: (run: ReturnType<typeof setUp>, index: number) => void,
    ) {
      const run = setUp(name, options);
      run.send("Produce", { topic: "out" });
      statements("INSERT", 2).forEach(run.append);
      const paths: ScenarioStep["errorPath"][] = [];
      for (let step; (step = run.next()[0]) !== undefined;) {
        provoke(run, paths.push(step.errorPath) - 1);
        run.append({ kind: "step-end", name, steps: [], outcome: "hit" });
        run.send("Produce", { topic: `between-steps-${paths.length}` });
      }
      return paths;
    }

    test("fails too when the step is repeated, as does the write that this provokes", () => {
      const paths = pathsOf("dependency-down", ({ send, append }, index) => {
        for (const topic of ["out", "retries"]) send("Produce", { topic });
        if (index > 0) [...statements("SELECT", 1), ...statements("DELETE", 1)].forEach(append);
      });
      const retries = { topic: "retries" };
      const deletes = { endpoint: "db", operation: "DELETE" };
      expect(paths).toEqual([undefined, [retries], [retries, deletes]]);
    });

    test("is not followed after a step that fails no output", () => {
      expect(pathsOf("idle/sigterm", ({ send }) => send("Produce", { topic: "retries" }))).toEqual([
        undefined,
      ]);
    });

    test("is followed in the first step that fails an output and restarts nothing, although earlier steps provoke it too", () => {
      const names = "steady/sigterm,retrying/kill,dependency-down";
      const paths = pathsOf(names, ({ send }) => send("Produce", { topic: "retries" }));
      expect(paths.filter((path) => path !== undefined)).toEqual([[{ topic: "retries" }]]);
      expect(paths.at(-1)).toBeDefined();
    });

    test("is followed at most six times", () => {
      const paths = pathsOf("write-outage", ({ send }, index) =>
        send("Produce", { topic: `retry-${index}` }),
      );
      expect(paths).toHaveLength(1 + 6);
    });
  });

  test("is needed for its scenarios to be in a set", () => {
    expect(setUp("all").rounds.fromSets).not.toContain("dependency-down");
  });
});

test("an endless run that is stopped between two rounds does not plan the last scenarios", async () => {
  const { rounds, send } = setUp("default", { feed: "topic:orders" });
  await rounds.waitForMore(() => Promise.resolve(false), Infinity);
  send("Fetch");
  expect(rounds.planned().map(({ id }) => id)).not.toContain("added-input-partition");
});

test("a later round ends with the duration", async () => {
  const { send, next, finishRound, endRound } = setUp("lost-ack,leader-move");
  send("Produce");
  finishRound();
  expect(await endRound(2_000)).toBe(true);
  expect(next()).toHaveLength(1);
  send("Produce", { count: 2 });
  expect([next(), await endRound()]).toEqual([[], false]);
});

test("a set has its restarts and rebalances first", () => {
  const config = configOf({ command: ["app"], feed: "topic:orders", expect: ["topic:invoices"] });
  const names = scenariosOf(["default"], config).map(({ name }) => name);
  const order = [
    "application-crash",
    "revocation",
    "aborted-transaction",
    "backlog",
    "lost-ack",
    "invalid-input",
  ];
  expect(names.filter((name) => order.includes(name))).toEqual(order);
});
