import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { pathOf } from "../../../src/kit/control/api/names.ts";
import { type OperationName, OPERATIONS } from "../../../src/kit/control/api/operations.ts";
import { type Cluster, connectCluster, startCluster } from "../../../src/index.ts";
import { closeSharedCluster, startSharedCluster } from "../../../src/runners/shared-cluster.ts";

// The control API of a real cluster. test/unit/kit/control/server has the details of each check.

let cluster: Cluster;

beforeAll(async () => {
  cluster = await startCluster({ profile: "durable", nodes: 1, topics: { orders: {} } });
});

afterAll(() => cluster.close());

function post(name: OperationName, input: object): Promise<Response> {
  const headers = { "content-type": "application/json" };
  return fetch(cluster.controlUrl + pathOf(name), {
    method: "POST",
    headers,
    body: JSON.stringify(input),
  });
}

test.each([{ host: "evil.example" }, { origin: "https://evil.example" }])(
  "rejects a request with the header %j, and changes nothing",
  async (headers) => {
    const outgoing = request(`${cluster.controlUrl}/v1/close`, { method: "POST", headers }).end();
    const [response] = (await once(outgoing, "response")) as [IncomingMessage];
    expect(response.resume().statusCode).toBe(403);
    await cluster.waitUntilHealthy();
  },
);

test.each<[OperationName, object]>([
  ["injectRequestFault", { api: "Produce", topic: "orders", action: "throttle", delayMs: 1 }],
  ["injectDiskFault", { node: 1, path: "none", fault: { kind: "error" } }],
  ["faults", {}],
  ["info", {}],
  ["status", {}],
  ["findNode", { node: "leader:orders/0" }],
  ["restart", { nodes: [1] }],
  ["heal", {}],
])("the response to %s has exactly the documented properties", async (name, input) => {
  const output: unknown = await (await post(name, input)).json();
  expect(OPERATIONS[name].output.parse(output), JSON.stringify(output)).toEqual(output);
});

test("has a random token by default, which only the control URL reveals", async () => {
  const { origin, pathname } = new URL(cluster.controlUrl);
  expect(pathname).toMatch(/^\/[\da-f]{32}$/);
  expect((await fetch(`${origin}/v1/credentials`, { method: "POST" })).status).toBe(403);
  await expect(connectCluster(origin)).rejects.toMatchObject({ code: "FORBIDDEN" });
  for (const connected of [
    await connectCluster(`${cluster.controlUrl}/`),
    await connectCluster(origin, { token: pathname.slice(1) }),
  ]) {
    expect(connected.controlUrl).toBe(cluster.controlUrl);
  }
});

test("off loopback, it takes a bearer token, and responds to close before it exits", async () => {
  const token = crypto.randomUUID();
  await using exposed = await startCluster({ nodes: 1, control: { host: "0.0.0.0", token } });
  const url = new URL("/v1/close", exposed.controlUrl);
  expect((await fetch(url, { method: "POST" })).status).toBe(403);
  const response = await fetch(url, {
    method: "POST",
    headers: { authorization: `Bearer ${token}` },
  });
  expect([response.status, await response.json()]).toEqual([200, {}]);
});

test("requires HOLDFAST_CONTROL_TOKEN if that is set", async () => {
  vi.stubEnv("HOLDFAST_CONTROL_TOKEN", "secret");
  onTestFinished(() => void vi.unstubAllEnvs());
  await startSharedCluster({ nodes: 1 });
  onTestFinished(closeSharedCluster);
  const { origin } = new URL((await connectCluster()).controlUrl);
  await expect(connectCluster(origin, { token: "other" })).rejects.toThrow("rejects this token");
  expect((await connectCluster(origin)).nodes).toHaveLength(1);
});
