import { Kafka, logLevel } from "kafkajs";
import { expect, test } from "vitest";
import { startCluster } from "../../../src/index.ts";
import { hasBrowser, openUrl, WAIT_MS } from "../../support/browser.ts";
import { User } from "./user.ts";

test.skipIf(!hasBrowser)(
  "the Faults page injects, lists and ends the faults of a secured cluster",
  async () => {
    await using cluster = await startCluster({
      profile: "durable",
      nodes: 1,
      security: { tls: true, sasl: "plain" },
      topics: { orders: {} },
      timeoutMs: WAIT_MS,
    });
    const { page, problems } = await openUrl(cluster.controlUrl);
    const user = new User(page);
    await user.visit("Faults");

    const config = { ...cluster.clientConfig("kafkajs"), retry: { retries: 0 } };
    const send = async (): Promise<void> => {
      const producer = new Kafka({ ...config, logLevel: logLevel.NOTHING }).producer();
      await producer
        .connect()
        .then(() => producer.send({ topic: "orders", messages: [{ value: "order" }] }))
        .finally(() => producer.disconnect());
    };

    await user.submit("Expire sessions");
    await user.submit("Revoke an ACL", { Resource: "cluster" });
    await user.submit("Grant an ACL", { Permission: "Deny", Operation: "Write", Name: "orders" });
    await expect(send()).rejects.toThrow(/authorization failed/i);
    await user.submit("Rotate a certificate", { "New certificate": "expired" });
    await expect(send()).rejects.toThrow("certificate has expired");

    for (const fault of [
      "The SASL sessions of user app expired",
      "Node 1 got an expired certificate",
      "Removed ACL: Allow User:app All on Cluster kafka-cluster",
      "Added ACL: Deny User:app Write on Topic orders",
    ]) {
      await user.sees(page.getByRole("main"), fault);
    }
    const active = page.getByRole("region", { name: "Active faults" });
    await user.sees(
      active,
      /has an expired certificate\. Undo Removed ACL: Allow .* Added ACL: Deny /,
    );
    await user.checksAccessibility();

    await user.press("Restore the cluster");
    await user.sees(active, "No fault is in force");
    await send();
    expect(problems).toEqual([]);
  },
);
