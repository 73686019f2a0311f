import { expect, test, vi } from "vitest";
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
