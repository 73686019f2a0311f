import { expect, test } from "vitest";
import { startCluster } from "../../../src/index.ts";
import { hasBrowser, openUrl, WAIT_MS } from "../../support/browser.ts";
import { User } from "./user.ts";

test.skipIf(!hasBrowser)("the Faults page injects the faults of a secured cluster", async () => {
  await using cluster = await startCluster({
    profile: "durable",
    nodes: 1,
    security: { tls: true, sasl: "plain" },
    timeoutMs: WAIT_MS,
  });
  const { page, problems } = await openUrl(cluster.controlUrl);
  const user = new User(page);
  await user.visit("Faults");

  await user.submit("Expire sessions");
  await user.submit("Rotate a certificate", { "New certificate": "expired" });
  await user.submit("Revoke an ACL", { Resource: "cluster" });
  await user.submit("Grant an ACL", { Permission: "Deny", Operation: "Write", Name: "orders" });

  for (const fault of [
    "The SASL sessions of user app expired",
    "Node 1 got an expired certificate",
    "Removed ACL: Allow User:app All on Cluster kafka-cluster",
    "Added ACL: Deny User:app Write on Topic orders",
  ]) {
    await user.sees(page.getByRole("main"), fault);
  }
  await user.checksAccessibility();
  expect(problems).toEqual([]);
});
