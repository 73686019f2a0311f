import { afterAll, beforeAll, describe, expect, inject, onTestFinished, test } from "vitest";
import { type Cluster, connectCluster } from "../../../src/index.ts";
import { ConsoleClient, expectPages, valuesOf } from "../../support/console-client.ts";
import { kafkaClient, readTopic } from "../../support/kafkajs-log.ts";
import { runProgram } from "../../support/programs.ts";
import { retryUntilSuccess, until } from "../../support/until.ts";
import { docker } from "./containers.ts";

const TOPIC = "orders";
const CONTROL_PORT = 9090;
const CLIENT_PORTS = [9092, 9192, 9292];

// The tests share one container, and run in order.
describe.skipIf(inject("dockerProblem") !== "")("docker run holdfast cluster", () => {
  let container: string;
  let token: string;
  let cluster: Cluster;

  beforeAll(async () => {
    const published = [CONTROL_PORT, ...CLIENT_PORTS].map((port) => `--publish=127.0.0.1::${port}`);
    const command = ["holdfast", "cluster", "--topic", TOPIC];
    container = (
      await docker("run", "--detach", "--health-interval=1s", ...published, ...command)
    ).trim();
    await connect();
  });

  afterAll(() => docker("rm", "--force", "--volumes", container));

  /** Waits until the container is healthy, then connects with the token that it has printed last. */
  async function connect(): Promise<void> {
    await until(
      async () => (await inspect("{{.State.Health.Status}}")) !== "starting",
      "the health is known",
      logs,
    );
    expect(await inspect("{{.State.Health.Status}}"), await logs()).toBe("healthy");
    token = [...(await logs()).matchAll(/^Control API: +\S+\/(\w{32})$/gm)].at(-1)![1]!;
    cluster = await connectCluster(`http://${await addressOf(CONTROL_PORT)}`, { token });
  }

  async function advertiseMappedPorts(): Promise<void> {
    const addresses = await Promise.all(CLIENT_PORTS.map(addressOf));
    await cluster.advertise(
      Object.fromEntries(addresses.map((address, index) => [index + 1, address])),
    );
    expect(cluster.brokers).toEqual(addresses);
  }

  async function addressOf(port: number): Promise<string> {
    return (await docker("port", container, String(port))).trim();
  }

  async function inspect(format: string): Promise<string> {
    return (await docker("inspect", "--format", format, container)).trim();
  }

  async function logs(id = container): Promise<string> {
    const { stdout, stderr } = await runProgram("docker", ["logs", id]);
    return stdout + stderr;
  }

  test("advertises the ports that a plain -p mapping publishes", () => {
    expect(cluster.brokers).toEqual(CLIENT_PORTS.map((port) => `127.0.0.1:${port}`));
  });

  test("has the durable profile", async () => {
    expect(await logs()).toMatch(/^Profile: +durable\b/m);
  });

  test("rejects a request without the token, or from a web page", async () => {
    const url = new URL("/v1/close", cluster.controlUrl);
    const headers = { authorization: `Bearer ${token}`, origin: "https://evil.example" };
    expect((await fetch(url, { method: "POST" })).status).toBe(403);
    expect((await fetch(url, { method: "POST", headers })).status).toBe(403);
    await cluster.waitUntilHealthy();
  });

  test("serves clients on random ports after they have been advertised", async () => {
    await advertiseMappedPorts();
    const producer = kafkaClient(...cluster.brokers).producer();
    await producer.connect();
    await producer.send({ topic: TOPIC, messages: [{ value: "kept" }] });
    await producer.disconnect();
  });

  test("serves the console, which reaches the brokers whatever addresses they advertise", async () => {
    expect(await logs()).toMatch(/^Console: +http:\/\/127\.0\.0\.1:9090\/\w{32}\/$/m);
    await expectPages(cluster.controlUrl);
    const query = { topic: TOPIC, from: "oldest" } as const;
    const anonymous = new ConsoleClient(new URL(cluster.controlUrl).origin);
    await expect(anonymous.call("records", query)).rejects.toMatchObject({ status: 403 });
    const records = await new ConsoleClient(cluster.controlUrl).readAll(query);
    expect(valuesOf(records)).toContain("kept");
  });

  test("takes commands from docker exec, and stays healthy while a node is down", async () => {
    const exec = ["exec", "--env", `HOLDFAST_CONTROL_TOKEN=${token}`, container];
    await docker(...exec, "holdfast", "cluster", "kill", "2");
    expect((await cluster.status()).nodes[1]).toMatchObject({ id: 2, state: "killed" });
    await docker(...exec, "/opt/holdfast/docker/health.sh");
    await cluster.node(2).start();
  });

  test("reaps an orphaned process", async () => {
    const pid = (
      await docker("exec", container, "sh", "-c", "sleep 1000 >/dev/null 2>&1 & echo $!")
    ).trim();
    await docker("exec", container, "sh", "-c", `kill ${pid}`);
    await retryUntilSuccess(() => docker("exec", container, "test", "!", "-e", `/proc/${pid}`));
  });

  test("exits with 0 on docker stop, and still has its data after docker start", async () => {
    await docker("stop", container);
    expect(await inspect("{{.State.ExitCode}}")).toBe("0");
    await docker("start", container);
    await connect();
    await advertiseMappedPorts();
    expect(await readTopic(kafkaClient(...cluster.brokers), TOPIC)).toMatchObject([
      { value: "kept" },
    ]);
  });

  test("takes its profile from KAFKA_HOLDFAST_PROFILE", async () => {
    const command = ["--env=KAFKA_HOLDFAST_PROFILE=kafka", "holdfast", "cluster", "--nodes=1"];
    const other = (await docker("run", "--detach", ...command)).trim();
    onTestFinished(async () => {
      await docker("rm", "--force", "--volumes", other);
    });
    await until(async () => (await logs(other)).includes("Profile:"), "the cluster is ready");
    expect(await logs(other)).toMatch(/^Profile: +kafka\b/m);
  });
});
