// The kit's test of a queue worker, as a user writes it for any consumer.
import { mkdtempDisposableSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import type { Cluster } from "../../../src/index.ts";
import { kafkaClient } from "../../support/kafkajs-log.ts";
import { spawnPython } from "../../support/python.ts";

export const EARLIEST = { "share.auto.offset.reset": "earliest" };

/** Starts share-worker.py on a topic with the name of its group. `crash` kills it, and starts it again. */
export function startWorker(cluster: Cluster, name: string, style: string) {
  const folder = mkdtempDisposableSync(join(tmpdir(), "holdfast-worker-"));
  const path = join(folder.path, "store");
  writeFileSync(path, "");
  const start = () =>
    spawnPython("test/e2e/audit/share-worker.py", cluster.bootstrapServers, name, style, path);
  let child = start();
  onTestFinished(() => {
    child.kill("SIGKILL");
    folder.remove();
  });
  return {
    sink: () => readFileSync(path, "utf8").split("\n").filter(Boolean),
    crash: () => {
      child.kill("SIGKILL");
      child = start();
    },
  };
}

/** Returns a function that writes a value to a topic with acks=all. */
export async function senderTo(cluster: Cluster, topic: string) {
  const producer = kafkaClient(...cluster.brokers).producer({
    retry: { retries: 60, maxRetryTime: 1000 },
  });
  onTestFinished(() => producer.disconnect());
  await producer.connect();
  return (value: string) => producer.send({ topic, messages: [{ key: value, value }] });
}
