import { appendFileSync, existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { startCluster } from "../../../src/index.ts";
import { START_TIMEOUT_MS } from "../../support/clusters.ts";
import { verified } from "../../support/compatibility/verified.ts";
import { CONNECT_GROUP, createConnector, startConnectWorker } from "../../support/kafka-connect.ts";
import { freePorts } from "../../support/ports.ts";

const WAIT = { timeoutMs: START_TIMEOUT_MS };
const TOPIC = "lines";
const CONNECTORS = ["source", "sink"];
const LINES_PER_STEP = 1000;

interface ConnectorStatus {
  readonly tasks?: readonly { readonly state: string; readonly worker_id: string }[];
}

test("two distributed workers lose no record when their coordinator, a leader and then a worker are killed", async () => {
  await using cluster = await startCluster({
    profile: "durable",
    topics: { [TOPIC]: {} },
    ...WAIT,
  });
  const input = join(cluster.dataDir, "input");
  const output = join(cluster.dataDir, "output");
  const urls = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`);
  // A killed worker's sink task must leave its consumer group before another can take over.
  const config = { "consumer.session.timeout.ms": 10_000 };
  await using first = startConnectWorker(cluster, urls[0]!, config);
  await using second = startConnectWorker(cluster, urls[1]!, config);
  const workers = [first, second];

  const written: string[] = [];
  const write = () => {
    const lines = Array.from({ length: LINES_PER_STEP }, (_, n) => `line-${written.length + n}`);
    appendFileSync(input, `${lines.join("\n")}\n`);
    written.push(...lines);
  };
  // Connect delivers at least once.
  const delivered = () =>
    new Set(existsSync(output) ? readFileSync(output, "utf8").split("\n").slice(0, -1) : []);
  const catchUp = (worker = first) =>
    worker.until(() => delivered().size >= written.length, `the sink has ${written.length} lines`);

  write();
  const source = { "connector.class": "FileStreamSource", file: input, topic: TOPIC };
  const sink = { "connector.class": "FileStreamSink", file: output, topics: TOPIC };
  await createConnector(urls[0]!, "source", source);
  await createConnector(urls[1]!, "sink", sink);
  await catchUp();

  const victims = [
    () => cluster.coordinatorOf({ group: CONNECT_GROUP }),
    () => cluster.leaderOf(TOPIC, 0, WAIT),
  ];
  for (const findVictim of victims) {
    const victim = await findVictim();
    write();
    await victim.kill();
    write();
    await catchUp();
    await cluster.start(WAIT);
    await cluster.waitUntilHealthy(WAIT);
  }

  // The other worker continues from the configs and offsets in the internal topics.
  let owner = -1;
  await first.until(async () => {
    const url = await taskWorker(urls[0]!, "source");
    owner = urls.findIndex((each) => each === url);
    return owner >= 0;
  }, "the source task is running");
  await workers[owner]!.kill();
  const survivor = workers[1 - owner]!;
  const url = urls[1 - owner]!;
  write();
  await catchUp(survivor);
  for (const name of CONNECTORS) {
    const hasMoved = async () => (await taskWorker(url, name)) === url;
    await survivor.until(hasMoved, `the ${name} task runs on the remaining worker`);
  }

  expect([...delivered()]).toEqual(written);
  expect(await cluster.audit(WAIT)).toMatchObject({ ok: true, doubts: [] });
  await verified(cluster, "connect");
});

/** Asks the worker at `url` for the URL of the worker that runs a connector's task, if any does. */
async function taskWorker(url: string, connector: string): Promise<string | null> {
  const response = await fetch(`${url}/connectors/${connector}/status`);
  const task = ((await response.json()) as ConnectorStatus).tasks?.[0];
  return task?.state === "RUNNING" ? `http://${task.worker_id}` : null;
}
