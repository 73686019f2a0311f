import { expect, onTestFinished, test } from "vitest";
import { startCluster } from "../../../src/index.ts";
import { START_TIMEOUT_MS } from "../../support/clusters.ts";
import { until } from "../../support/until.ts";
import { StockClient } from "./clients.ts";

// KAFKA-17754, found by Jepsen. A producer's EndTxn is delayed, so the producer sends it again and
// goes on to its next transaction. Then the first copy arrives.

test("with the classic protocol, a delayed EndTxn commits the next transaction", async () => {
  const { producer, delayedErrors, readCommitted } = await delayCommitIntoNextTransaction(1);

  // Both transactions have the same producer epoch, so the coordinator cannot tell them apart.
  expect(delayedErrors).toEqual([]);
  await expect(producer.abort()).rejects.toThrow("InvalidTxnStateException");
  expect(await readCommitted()).toEqual(["first", "second"]);
});

test("with transaction.version=2, a delayed EndTxn is rejected", async () => {
  const { producer, delayedErrors, readCommitted } = await delayCommitIntoNextTransaction(2);

  // The first commit has bumped the epoch.
  expect(delayedErrors).toEqual(["PRODUCER_FENCED"]);
  await producer.abort();
  expect(await readCommitted()).toEqual(["first"]);
});

/**
 * Commits "first" with the Java client and writes "second" in the next transaction. Resolves when the
 * coordinator has then handled a delayed request to commit "first".
 */
async function delayCommitIntoNextTransaction(transactionVersion: number) {
  const cluster = await startCluster({
    profile: "durable",
    nodes: 1,
    config: { "holdfast.bootstrap.transaction.version": transactionVersion },
    timeoutMs: START_TIMEOUT_MS,
  });
  onTestFinished(() => cluster.close());
  const client = new StockClient("java", cluster.bootstrapServers, "request.timeout.ms=1000");
  onTestFinished(() => client.close());

  // On a slow machine, the delay can end before the second transaction begins. Repeat with a longer one.
  for (let delayMs = 3_000; ; delayMs *= 2) {
    const topic = `orders-${delayMs}`;
    await cluster.createTopic(topic, { partitions: 3 });
    const producer = await client.producer(topic);
    await producer.write(topic, "first");

    const fault = await cluster.injectRequestFault({
      api: "EndTxn",
      action: "delay-request",
      delayMs,
      times: 1,
    });
    const errorsOfDelayed = async () => (await cluster.requests({ fault: fault.id }))[0]!.errors;
    await producer.commit();
    await producer.write(topic, "second");
    if ((await errorsOfDelayed()) !== null) continue;
    await until(async () => (await errorsOfDelayed()) !== null, "the delayed EndTxn is handled");

    const readCommitted = async () => {
      const last = await client.producer(`${topic}-last`);
      await last.write(topic, "end");
      await last.commit();
      const [values] = await client.read(topic);
      return values!.slice(0, -1);
    };
    return { producer, delayedErrors: await errorsOfDelayed(), readCommitted };
  }
}
