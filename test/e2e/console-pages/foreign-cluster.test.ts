import { expect, onTestFinished, test } from "vitest";
import { startConsoleServer } from "../../../src/console/server/server.ts";
import { startCluster } from "../../../src/index.ts";
import { hasBrowser, openUrl, WAIT_MS } from "../../support/browser.ts";
import { User } from "./user.ts";

test.skipIf(!hasBrowser)(
  "without the control API, there are no faults and no fsynced offsets",
  async () => {
    const cluster = await startCluster({
      profile: "durable",
      nodes: 1,
      topics: { orders: {} },
      timeoutMs: WAIT_MS,
    });
    onTestFinished(() => cluster.close());
    const { hostname, port } = new URL(`kafka://${cluster.bootstrapServers}`);
    const bootstrapServers = [{ host: hostname, port: Number(port) }];
    const server = await startConsoleServer(
      { bootstrapServers, security: {} },
      { token: "secret" },
    );
    onTestFinished(() => server.close());
    const { page, problems } = await openUrl(server.url);
    const user = new User(page);

    await user.visit("Topics", "orders", "orders-0");
    await user.submit("Produce a record", { Value: "order" });
    await user.sees(
      page.getByRole("group", { name: "Node 1" }),
      /^Node 1 Leader High watermark 1 Log end 1$/,
    );
    await user.sees(page.getByRole("navigation", { name: "Sections" }), /Transactions$/);
    await user.checksAccessibility();

    await page.goto(`${server.url}/#/faults`);
    await user.sees(page.getByRole("main"), "Page not found");
    expect(problems).toEqual([]);
  },
);
