import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { hasBrowser, openUrl } from "../../support/browser.ts";
import { User } from "./user.ts";

describe.skipIf(!hasBrowser)("the console of a healthy cluster", () => {
  let cluster: Cluster;

  beforeAll(async () => {
    const topics = { orders: { partitions: 120 }, other: {}, payments: {} };
    cluster = await startCluster({ nodes: 1, topics });
  });
  afterAll(() => cluster.close());

  test("keeps a filter and a page number through Reload, Back and a link", async () => {
    const { page, problems } = await openUrl(cluster.controlUrl);
    const user = new User(page);
    await user.visit("Topics");
    await page.getByLabel("Filter topics").pressSequentially("Ord");
    await user.sees(user.rows("Topics"), /^orders [^a-z]*Healthy[^a-z]*Delete$/);

    await user.follow("orders");
    await user.press("Next");
    await page.reload();
    await user.sees(page.locator(".pager"), "51–100 of 120");
    await page.goBack();
    await user.sees(user.rows("Topics"), /^orders [^a-z]*Healthy[^a-z]*Delete$/);
    expect(await page.getByLabel("Filter topics").inputValue()).toBe("Ord");

    await page.goto(`${cluster.controlUrl}#/topics/orders/config?search=retention.b`);
    await user.sees(user.rows("Configs").first(), "retention.bytes");
    await page.goto(`${cluster.controlUrl}#/?problem=offline`);
    await user.sees(page.locator("[aria-pressed=true]"), "Offline");
    await page.goto(`${cluster.controlUrl}#/topics/orders?page=99`);
    await user.sees(page.locator(".pager"), "101–120 of 120");
    expect(problems).toEqual([]);
  });

  test.for([
    ["Topics", "Create topic", { Name: "a", Partitions: "-1" }, "Partitions: must be at least 1"],
    [
      "Topics",
      "Create topic",
      { Name: "a", Partitions: "1.5", "Replication factor": "-1" },
      "Partitions: must be a whole number. Replication factor: must be at least 1",
    ],
    [
      "Topics",
      "Create topic",
      { Name: "a".repeat(250) },
      "Name: must have a length of at most 249",
    ],
    ["Faults", "Advertise an address", { Address: "host" }, "Address: must be host:port"],
    ["Faults", "Inject a request fault", { Probability: "2" }, "Probability: must be at most 1"],
  ] as const)(
    "%s: %s with %j names the field and the remedy",
    async ([section, button, fields, error]) => {
      const { page } = await openUrl(cluster.controlUrl);
      const user = new User(page);
      await user.visit(section);
      await user.press(button);
      const dialog = page.getByRole("dialog");
      await user.fill(fields, dialog);
      await dialog.locator("button.primary").click();
      expect(await dialog.getByRole("alert").innerText()).toBe(error);
    },
  );
});
