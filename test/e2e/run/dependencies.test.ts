import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { join, resolve } from "node:path";
import { expect } from "vitest";
import { ignore } from "../../../src/base/ignore.ts";
import { holdfast } from "../../support/cli.ts";
import { auditSaved, contentsOf, reportIn, test, verdictIn } from "./support.ts";

const NOTIFIER = `${process.execPath} ${resolve("test/e2e/run/sample-notifier.mjs")}`;

test("a run tells a webhook, an unused dependency and an undescribed server apart, and saves no password", async ({
  folder,
  onTestFinished,
}) => {
  const server = createServer((socket) => socket.on("error", ignore)).listen(0, "127.0.0.1");
  await once(server, "listening");
  onTestFinished(() => void server.close());
  const { port } = server.address() as AddressInfo;
  const dependency = `--dependency db=postgres://app:open-sesame@127.0.0.1:${port}/shop`;
  const { code, stdout, stderr } = await holdfast(
    `run --verbose --feed topic:orders --expect webhook:PAYMENT_URL ${dependency} --faults none -- ${NOTIFIER} {db}`,
    { folder, env: { OTHER_PORT: String(port) } },
  );
  expect(code, stdout + stderr).toBe(4);

  const directory = join(folder, "holdfast-report");
  const report = reportIn(directory);
  expect(report.doubts.map((doubt) => doubt.code)).toEqual(["no-fault-hit"]);
  expect(report.totals.arrived).toBeGreaterThan(0);
  expect(report.dependencies).toEqual({
    broken: [],
    spared: ["PAYMENT_URL"],
    unused: ["db"],
    missed: [{ name: "db", origin: "placeholder", needsFault: false, wasCalled: false }],
    undescribed: [`127.0.0.1:${port}`],
  });
  expect(await auditSaved(folder)).toEqual({ code: 4, ...verdictIn(report) });
  expect(stdout).toContain("open-sesame");
  expect(JSON.stringify(contentsOf(directory))).not.toContain("open-sesame");

  const replay = await holdfast("replay holdfast-report", { folder });
  expect([replay.code, replay.stderr]).toEqual([
    2,
    expect.stringContaining("Pass --dependency db=ADDRESS."),
  ]);
  // The replay takes the address from its flag.
  const moved = await holdfast("replay holdfast-report --dependency db=127.0.0.1:1", { folder });
  expect([moved.code, moved.stderr]).toEqual([
    2,
    expect.stringContaining("Cannot reach the dependency db at 127.0.0.1:1"),
  ]);
});
