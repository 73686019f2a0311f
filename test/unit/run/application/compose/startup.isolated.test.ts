import { describe, expect, test, vi } from "vitest";
import { ignore } from "../../../../../src/base/ignore.ts";
import type { Service } from "../../../../../src/run/application/compose/model.ts";
import { planOf } from "../../../../../src/run/application/compose/plan.ts";
import { Startup } from "../../../../../src/run/application/compose/startup.ts";

const RUNNING = { Status: "running", ExitCode: 0 };
/** The states in which the inspections find the container. The last one lasts. */
const engine = vi.hoisted(() => ({ states: [] as object[] }));

vi.mock("../../../../../src/run/application/compose/docker.ts", () => ({
  docker: () => Promise.resolve(""),
  inspect: () => {
    const State = engine.states.length > 1 ? engine.states.shift() : engine.states[0];
    return Promise.resolve([{ Id: "side-1", State, Config: { ExposedPorts: { "80/tcp": {} } } }]);
  },
}));

/** Waits for a project's only other service on behalf of a process. */
function waitFor(side: Service, states: object[], { timeoutMs = Infinity, openPort = 0 } = {}) {
  engine.states = states;
  const plan = planOf(
    { services: { kafka: { image: "apache/kafka" }, side } },
    { name: "run", file: "compose.yaml", instances: 1, replicationFactor: 3, processes: ["app"] },
  );
  const containers = new Map([["side", ["side-1"]]]);
  return new Startup({ plan, containers, timeoutMs, onStart: ignore }).waitUntilUp(
    (_, ports) => Promise.resolve(ports.includes(openPort)),
    new AbortController().signal,
  );
}

test("the error for a broken side service says how to turn it off", async () => {
  await expect(waitFor({}, [{ Status: "exited", ExitCode: 1 }])).rejects.toThrow(
    /side exited with code 1\. .*"services: \{ side: off \}"/,
  );
});

test("processes wait for the end of a migration that no service depends on", async () => {
  expect(await waitFor({}, [RUNNING, RUNNING, { Status: "exited", ExitCode: 0 }])).toEqual([]);
  expect(engine.states).toMatchObject([{ Status: "exited" }]);
});

test.for<[Service, number]>([
  [{}, 80],
  [{ restart: "unless-stopped" }, 0],
  [{ command: "sleep infinity" }, 0],
])("processes do not wait for the end of %j with the open port %i", async ([side, openPort]) => {
  expect(await waitFor(side, [RUNNING], { openPort })).toEqual([]);
});

test("a service that neither ends nor listens is only named, unless it publishes a port", async () => {
  expect(await waitFor({}, [RUNNING], { timeoutMs: -1 })).toEqual(["side"]);
  await expect(
    waitFor({ ports: [{ published: "8080" }] }, [RUNNING], { timeoutMs: -1 }),
  ).rejects.toThrow("side did not reach readiness");
});

describe("a dependency that fails", () => {
  const EXITED = { Status: "exited", ExitCode: 1 };
  const UNHEALTHY = { ...RUNNING, Health: { Status: "unhealthy" } };
  const STARTING = { ...RUNNING, Health: { Status: "starting" } };

  /** Starts a project in which each of `edges` is an application's `depends_on` for the service. */
  async function start(state: object, timeoutMs: number, ...edges: [string, boolean][]) {
    engine.states = [state];
    const applications = edges.map(([condition, required], index): [string, Service] => [
      `app${index}`,
      { environment: { BROKERS: "kafka:9092" }, depends_on: { side: { condition, required } } },
    ]);
    const plan = planOf(
      {
        services: {
          kafka: { image: "apache/kafka" },
          side: {},
          ...Object.fromEntries(applications),
        },
      },
      { name: "run", file: "compose.yaml", instances: 1, replicationFactor: 3 },
    );
    const containers = new Map([["side", ["side-1"]]]);
    const startup = new Startup({ plan, containers, timeoutMs, onStart: ignore });
    const { signal } = new AbortController();
    await startup.startIndependent(signal);
    await startup.waitUntilUp(() => Promise.resolve(false), signal);
    for (const [name] of applications) await startup.waitForDependencies(name, signal);
    return startup.skipped.get("side");
  }

  test.for<[string, object, number, string]>([
    ["service_completed_successfully", EXITED, Infinity, "exited with code 1"],
    ["service_started", EXITED, Infinity, "exited with code 1"],
    ["service_healthy", EXITED, Infinity, "exited with code 1"],
    ["service_healthy", UNHEALTHY, Infinity, "is unhealthy"],
    ["service_healthy", STARTING, -1, "did not reach service_healthy"],
  ])(
    "is skipped if %s is optional, and it is %j",
    async ([condition, state, timeoutMs, reason]) => {
      expect(await start(state, timeoutMs, [condition, false])).toContain(reason);
    },
  );

  test("ends the start if another service requires it", async () => {
    await expect(
      start(EXITED, Infinity, ["service_healthy", false], ["service_healthy", true]),
    ).rejects.toThrow("side exited with code 1");
  });
});
