import { expect, onTestFinished, test } from "vitest";
import { startCluster } from "../../../src/index.ts";
import { hasBrowser, openUrl, WAIT_MS } from "../../support/browser.ts";
import { startConsole } from "../../support/console-client.ts";
import { User } from "./user.ts";

const TOKEN = "console-secret";

test.skipIf(!hasBrowser)("the console shows the cluster only for the right token", async () => {
  const cluster = await startCluster({
    profile: "durable",
    nodes: 1,
    control: { token: TOKEN },
    topics: { orders: {} },
    timeoutMs: WAIT_MS,
  });
  onTestFinished(() => cluster.close());
  const env = { HOLDFAST_CONTROL_TOKEN: TOKEN };
  const { api } = await startConsole(cluster.bootstrapServers, { env });

  // The cluster's own console, and that of `holdfast console`.
  for (const { origin } of [new URL(cluster.controlUrl), new URL(api.url)]) {
    const { page, problems } = await openUrl(`${origin}/#/topics`);
    const user = new User(page);
    const enter = async (token: string) => {
      await user.fill({ Token: token });
      await user.press("Connect");
    };
    await user.sees(page.locator("body"), /^Enter the token The .* requires a token\. .* Connect$/);
    await user.checksAccessibility();
    await enter("wrong");
    await user.sees(
      page.locator("body"),
      /^Enter the token The .* rejects this token\. .* Connect$/,
    );
    await enter(TOKEN);
    await user.sees(user.rows("Topics"), "orders");
    await page.reload();
    await user.sees(user.rows("Topics"), "orders");
    expect(page.url()).toBe(`${origin}/#/topics`);
    // Chromium logs the responses that have asked for the token.
    expect(problems.filter((text) => !text.includes("403"))).toEqual([]);

    expect((await fetch(`${origin}/old/`)).status).toBe(403);
    for (const path of ["old", "old/"]) {
      const stale = new User((await openUrl(`${origin}/${path}#/topics`)).page);
      expect(await stale.page.evaluate("document.contentType")).toBe("text/html");
      await stale.fill({ Token: TOKEN });
      await stale.press("Connect");
      await stale.sees(stale.rows("Topics"), "orders");
    }
  }
});
