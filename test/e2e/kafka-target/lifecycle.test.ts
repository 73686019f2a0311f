import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { expect } from "vitest";
import { connectCluster, startCluster } from "../../../src/index.ts";
import { until } from "../../support/until.ts";
import { send, valuesIn } from "../kit/kafkajs.ts";
import { test } from "../run/support.ts";
import { FAST_START } from "./support.ts";

const ONE_NODE = { target: "kafka", nodes: 1, config: FAST_START } as const;

/** Returns the state letter and the parent of a process, or null if it does not exist. */
function statOf(pid: number): { state: string; parentPid: number } | null {
  try {
    const [state, parent] = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]!.split(" ");
    return { state: state!, parentPid: Number(parent) };
  } catch {
    return null;
  }
}

test.for(["owner", "supervisor"])(
  "a paused JVM does not survive SIGKILL of the %s",
  async (victim, { onTestFinished }) => {
    const script = `require("holdfast-kafka").startCluster(${JSON.stringify(ONE_NODE)})
      .then((cluster) => { console.log(cluster.controlUrl); process.stdin.resume(); })`;
    const owner = spawn(process.execPath, ["-e", script], { stdio: ["pipe", "pipe", "inherit"] });
    onTestFinished(() => void owner.kill("SIGKILL"));
    const [url] = (await once(createInterface({ input: owner.stdout }), "line")) as [string];
    const node = (await connectCluster(url)).node(1);
    await node.pause();
    const { pid } = node;
    expect(readFileSync(`/proc/${pid}/cmdline`, "utf8")).toContain("kafka.Kafka");
    process.kill(victim === "owner" ? owner.pid! : statOf(pid)!.parentPid, "SIGKILL");
    await until(() => (statOf(pid)?.state ?? "Z") === "Z", "the JVM has exited");
  },
);

test("a data directory is reused by the same target, and rejected by another", async ({
  folder,
}) => {
  const options = { ...ONE_NODE, dataDir: folder, topics: { orders: {} } };
  const first = await startCluster(options);
  await send(first, "orders", "a").finally(() => first.close());
  await expect(startCluster({ dataDir: folder })).rejects.toThrow(
    "holds a cluster of the target kafka",
  );
  const second = await startCluster(options);
  expect(await valuesIn(second, "orders").finally(() => second.close())).toEqual(["a"]);
});

test("a controller and a broker can be separate nodes", async ({ onTestFinished }) => {
  const nodes = [{ roles: ["controller"] }, { roles: ["broker"] }] as const;
  const cluster = await startCluster({ ...ONE_NODE, nodes, topics: { orders: {} } });
  onTestFinished(() => cluster.close());
  await send(cluster, "orders", "a");
  expect(await cluster.status()).toMatchObject({ controller: 1, problems: [] });
});

test("a config that Kafka rejects fails the start with Kafka's reason", async () => {
  const starting = startCluster({ ...ONE_NODE, config: { "num.partitions": "many" } });
  await expect(starting).rejects.toMatchObject({ code: "INVALID_CONFIG" });
  await expect(starting).rejects.toThrow("num.partitions");
});
