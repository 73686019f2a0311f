import { expect, onTestFinished, test, vi } from "vitest";
import { doctorCommand } from "../../../src/cli/doctor/command.ts";
import type { Check } from "../../../src/cli/doctor/diagnosis.ts";
import { probe } from "../../../src/cli/doctor/probe.ts";

vi.mock("../../../src/cli/doctor/probe.ts");

/** Returns the results for the controllers of two mocked brokers, whose node N has the ports N and 10N. */
async function controllerChecks(bindHost: string, quorum: object): Promise<string[]> {
  const brokers = [1, 2].map((nodeId) => ({ nodeId, host: "127.0.0.1", port: nodeId }));
  vi.mocked(probe).mockImplementation(({ port }) => {
    if (port > 100) return Promise.resolve({ kind: "controller" });
    const configs = {
      listeners: `PLAINTEXT://:${port},CONTROLLER://${bindHost}:10${port}`,
      "controller.listener.names": "CONTROLLER",
      ...quorum,
    };
    const broker = { kind: "broker", nodeId: port, clusterId: "A", brokers } as const;
    return Promise.resolve({ ...broker, configs: new Map(Object.entries(configs)) });
  });
  const write = vi.spyOn(process.stdout, "write").mockReturnValue(true);
  onTestFinished(() => write.mockRestore());
  await doctorCommand().parseAsync(["--bootstrap-server", "localhost:1", "--json"], {
    from: "user",
  });
  const { checks } = JSON.parse(String(write.mock.lastCall![0])) as { checks: Check[] };
  return checks.slice(3).map(({ status, broker, message }) => `${status} ${broker}: ${message}`);
}

const OPEN = "Accepts traffic between nodes without authentication";

test.for([
  { "controller.quorum.voters": "1@localhost:101,2@localhost:102" },
  { "controller.quorum.voters": "1@127.0.0.1:101,2@127.0.0.1:102" },
  { "controller.quorum.bootstrap.servers": "localhost:101,localhost:102" },
])("a listener has one result, which follows the address that it binds: %j", async (quorum) => {
  expect(await controllerChecks("", quorum)).toEqual([`warning 1: ${OPEN}`, `warning 2: ${OPEN}`]);
  expect(await controllerChecks("127.0.0.1", quorum)).toEqual([
    `ok 1: ${OPEN}, but only on loopback`,
    `ok 2: ${OPEN}, but only on loopback`,
  ]);
});

test("does not claim to know the interfaces of a controller whose config it has not seen", async () => {
  const checks = await controllerChecks("", { "controller.quorum.voters": "3@localhost:103" });
  expect(checks.slice(2)).toEqual([`ok 3: ${OPEN}, on loopback (other interfaces unknown)`]);
});
