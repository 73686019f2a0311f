import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { hasBrowser, openUrl } from "../../support/browser.ts";
import { User } from "./user.ts";

const BAD_GROUPS = "Groups: must be two or more groups of node ids, such as 1 | 2 3";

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
    ["orders/records?partition=x", "This link is damaged."],
    ["orders/records?start=offset&offset=1e999", "This link is damaged."],
    ["orders/records?start=time&time=2026-01-01T1", "This link is damaged."],
    ["orders/records?cursor=old", "This link is damaged."],
    ["orders/partitions/0).", "The console has no page at this address."],
    ["", "payments"],
  ] as const)("the damaged link #/topics/%s shows %j", async ([link, text]) => {
    const { page } = await openUrl(`${cluster.controlUrl}#/topics/${link}`);
    await page.getByRole("alert").or(page.getByText(text)).first().waitFor();
    expect(await page.getByRole("main").innerText()).toContain(text);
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
    ["Faults", "Partition the network", { Groups: "1 2" }, BAD_GROUPS],
    ["Faults", "Partition the network", { Groups: "1 |" }, BAD_GROUPS],
    ["Faults", "Partition the network", { Groups: "1 | two" }, BAD_GROUPS],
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
