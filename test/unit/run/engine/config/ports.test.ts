import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { configOf } from "../../../../../src/run/engine/config/config.ts";
import type { RunOptions } from "../../../../../src/run/engine/options/options.ts";
import { checkPorts, soleBootstrapNodeOf } from "../../../../../src/run/engine/config/ports.ts";

test("a busy base port or control port is a usage error", async () => {
  const server = createServer().listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  for (const spec of [{ basePort: port }, { control: { port } }]) {
    const checking = checkPorts(spec);
    await expect(checking).rejects.toThrow(`Port ${port} is already in use`);
    await expect(checking).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
  }
});

test.for<[RunOptions, number | undefined]>([
  [{ command: ["app"] }, undefined],
  [{ command: ["app"], basePort: 9092 }, 2],
  [{ command: ["app", "--to={brokers}"], basePort: 9092 }, undefined],
  [{ command: ["app"], env: { SEEDS: "{brokers}" }, basePort: 9092 }, undefined],
  [{ command: ["app", "{brokers.json}"], basePort: 9092 }, undefined],
  [{ command: ["app", "{brokers.1}", "{brokers.2}"] }, undefined],
  [{ command: ["app"], env: { SEED: "{brokers.2}" } }, 3],
  [{ processes: { a: { command: ["a", "{brokers}"] }, b: { command: ["b"] } }, basePort: 9092 }, 2],
])("with %j, the node at the only bootstrap address is %s", ([options, expected]) => {
  const nodes = [
    { id: 1, roles: ["controller"] },
    { id: 2, roles: ["broker"] },
    { id: 3, roles: ["broker"] },
  ] as const;
  expect(soleBootstrapNodeOf(configOf(options), nodes)).toBe(expected);
});

test.for([
  [[], false],
  [["{brokers}"], false],
  [["{brokers.1}"], false],
  [["{brokers.2}", "{brokers.3}"], false],
  [["{brokers.3}"], true],
] as const)("with the arguments %j, the last broker must keep its port: %s", ([words, isFixed]) => {
  expect(configOf({ command: ["app", ...words] }).situation.hasFixedAddresses).toBe(isFixed);
});
