import { readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { describe, expect } from "vitest";
import { holdfast } from "../../support/cli.ts";
import { contentsOf, reportIn, run, test } from "./support.ts";

const SHOP = "http://localhost:{port}";
const SECRETS = /t0ken-of-the-shop|open-sesame/;
/** A Kafka client that fails at its first error. */
const CONNECT_ONCE = `const brokers = process.env.KAFKA_BROKERS.split(",");
  new (require("kafkajs").Kafka)({ brokers, retry: { retries: 0 } }).admin().connect().then(() => process.exit())`;

function writeRunFile(folder: string, session: string): void {
  const file = {
    command: [process.execPath, resolve("test/e2e/run/sample-shop.mjs"), "{port}"],
    topic: "orders:1",
    faults: "none",
    setup: [
      { url: `${SHOP}/login`, body: "open-sesame", save: { session: "/session/key" } },
      { url: `${SHOP}/tenants`, header: { "X-Session": session }, save: { answer: "" } },
      { command: "echo {answer}", save: { tenant: "" } },
    ],
    feed: `${SHOP}/{tenant}/orders`,
    header: { "X-Session": "{session}" },
    expect: ["topic:orders", `${SHOP}/orders/{session}`],
  };
  writeFileSync(join(folder, "holdfast.yaml"), JSON.stringify(file));
}

function everythingOf(folder: string, result: object): string {
  return JSON.stringify([result, contentsOf(join(folder, "holdfast-report"))]);
}

describe.concurrent("setup", () => {
  test("supplies the feed and a sink with values that no file shows", async ({ folder }) => {
    writeRunFile(folder, "{session}");
    const result = await holdfast("run", { folder });
    expect(reportIn(join(folder, "holdfast-report"))).toMatchObject({ verdict: "passed" });
    expect(everythingOf(folder, result)).toContain("Issued [hidden]");
    expect(everythingOf(folder, result)).not.toMatch(SECRETS);

    expect(await holdfast("replay holdfast-report", { folder })).toMatchObject({ code: 0 });
    writeFileSync(join(folder, "holdfast.yaml"), "");
    const { code, stderr } = await holdfast("replay holdfast-report", { folder });
    expect([code, stderr]).toEqual([2, expect.stringContaining("The run had setup steps")]);
  });

  test("leaves a fault at the first start to the application", async ({ folder }) => {
    const tries = join(folder, "tries");
    const trigger = { operation: "ApiVersions", during: "startup" } as const;
    const report = await run({
      command: [process.execPath, resolve("test/e2e/run/sample-shop.mjs"), "{port}"],
      setup: [
        { command: `echo try >> ${tries}; node -e '${CONNECT_ONCE}'` },
        { url: `${SHOP}/tenants`, header: { "X-Session": "t0ken-of-the-shop" } },
      ],
      feed: `${SHOP}/acme/orders`,
      headers: { "X-Session": "t0ken-of-the-shop" },
      expect: ["topic:orders"],
      plan: { version: 1, steps: [{ trigger, fault: { kind: "drop-request" } }] },
    });
    expect(readFileSync(tries, "utf8")).toBe("try\n");
    expect(report.verdict).toBe("passed");
  });

  test("breaks the run with the status and the output of a failed step", async ({ folder }) => {
    writeRunFile(folder, "old {session}");
    const result = await holdfast("run", { folder });
    expect(reportIn(join(folder, "holdfast-report")).doubts.map(({ reason }) => reason)).toEqual([
      expect.stringMatching(/^Setup step 2 .* failed: HTTP 401: old \[hidden\] is no session\.$/),
    ]);
    expect([result.code, result.stdout]).toEqual([1, expect.stringContaining("BROKEN")]);
    expect(everythingOf(folder, result)).not.toMatch(SECRETS);
  });
});
