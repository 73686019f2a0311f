import { expect, onTestFinished, test } from "vitest";
import { startCluster } from "../../../src/index.ts";
import { hasBrowser, openUrl } from "../../support/browser.ts";
import { User } from "./user.ts";

// A page stays responsive if neither its document nor the responses that it renders grow with the cluster.
// The test checks those sizes, because a limit on time would depend on the machine.

const MAX_ELEMENTS = 2000;
const MAX_RESPONSE_BYTES = 100_000;

test.skipIf(!hasBrowser)("the pages stay small with 10,000 partitions", async () => {
  const cluster = await startCluster({
    profile: "durable",
    nodes: 1,
    topics: { other: { partitions: 5000 }, wide: { partitions: 5000 } },
    timeoutMs: 600_000,
  });
  onTestFinished(() => cluster.close());
  const { page, problems } = await openUrl(cluster.controlUrl);
  const user = new User(page);
  const largeResponses = new Set<string>();
  page.on("response", (response) => {
    const sizeBytes = Number(response.headers()["content-length"]);
    if (sizeBytes > MAX_RESPONSE_BYTES) largeResponses.add(response.url());
  });
  const expectSmallDocument = async () =>
    expect(await page.locator("*").count()).toBeLessThan(MAX_ELEMENTS);

  await user.sees(user.tile("Partitions"), /^10,0\d\d$/);
  await expectSmallDocument();

  await user.visit("Topics", "wide");
  await user.sees(page.locator(".pager"), "1–50 of 5,000");
  await user.press("Last");
  await user.sees(user.rows("Partitions").last(), "wide-4999 Healthy");
  await expectSmallDocument();

  await user.follow("wide-4999");
  await user.submit("Produce a record", { Value: "needle" });
  await user.sees(
    page.getByRole("group", { name: "Node 1" }),
    "Fsynced 1 High watermark 1 Log end 1",
  );
  await user.follow("wide", "Records");
  await user.sees(user.rows("Records"), /^4999 0 .* needle$/);

  await user.visit("Faults");
  await user.sees(page.getByRole("region", { name: "Active faults" }), "No fault is in force.");
  await expectSmallDocument();
  expect({ problems, largeResponses: [...largeResponses] }).toEqual({
    problems: [],
    largeResponses: [],
  });
});
