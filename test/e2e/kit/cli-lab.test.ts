import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { startCluster } from "../../../src/index.ts";
import type { LabReport } from "../../../src/lab/matrix/results.ts";
import { failureHandlingOf, PROFILES } from "../../../src/server/config/profiles.ts";
import { withTemporaryFolder } from "../../support/broker-process.ts";
import { holdfast, textWith } from "../../support/cli.ts";
import { portOf, START_TIMEOUT_MS } from "../../support/clusters.ts";
import { expectAgreementWithLab } from "../../support/explain.ts";
import { freePorts } from "../../support/ports.ts";

const CELL = "acks=1,flush=never/zombie-leader";

test("holdfast lab does not replace a file of the user's", async () => {
  await withTemporaryFolder(async (folder) => {
    const path = join(folder, "holdfast-lab.html");
    writeFileSync(path, "<p>Notes</p>");
    expect(await holdfast(`lab --cell ${CELL}`, { folder })).toMatchObject({
      code: 2,
      stderr: textWith("it would replace holdfast-lab.html"),
    });
    expect(readFileSync(path, "utf8")).toBe("<p>Notes</p>");
  });
});

test("holdfast lab writes its page, and the command on it replays the same run", async () => {
  await withTemporaryFolder(async (folder) => {
    const { code, stdout } = await holdfast(`lab --cell ${CELL} --jobs 1 --json`, { folder });
    expect(code).toBe(0);
    const { cells } = JSON.parse(stdout) as LabReport;
    expect(cells).toMatchObject([
      { cell: CELL, result: "as expected", observed: textWith(/^lost /) },
    ]);
    const { replay, runs } = cells[0]!;
    expect(readFileSync(join(folder, "holdfast-lab.html"), "utf8")).toContain(replay);

    const again = await holdfast(`${replay.replace("holdfast ", "")} --json`, { folder });
    expect((JSON.parse(again.stdout) as LabReport).cells[0]!.runs).toEqual(runs.slice(-1));
    expect(again.stderr).toMatch(/acks-1_flush-never: .* injected zombie-leader/s);
    expect(again.stderr).not.toContain(" acks-0: ");
  });
});

test.each([
  ["--cell flood", 'Unknown configuration or fault "flood"'],
  ["--seeds 0-3", "Expected a count, or a range"],
  ["--html package.json/lab.html", "Cannot write the page"],
])("holdfast lab rejects %s", async (options, message) => {
  expect(await holdfast(`lab ${options}`)).toMatchObject({ code: 2, stderr: textWith(message) });
});

test.each(PROFILES)(
  "holdfast explain agrees with the lab for every cell of the %s profile",
  async (profile) => {
    await using cluster = await startCluster({
      profile,
      topics: { orders: {} },
      timeoutMs: START_TIMEOUT_MS,
    });
    // The first address is closed, so the command has to try the next.
    const [closed] = await freePorts(1);
    const options = `--bootstrap-server 127.0.0.1:${closed},${cluster.bootstrapServers} --timeout-ms 60000`;
    const { stdout } = await holdfast(`explain orders --acks 1 --json ${options}`);
    expect(JSON.parse(stdout)).toMatchObject({
      broker: "holdfast",
      failureHandling: failureHandlingOf(profile),
      changes:
        profile === "kafka"
          ? ["acks=all", "min.insync.replicas=2", "flush.messages=1"]
          : ["acks=all"],
    });
    expect(await holdfast(`explain missing ${options}`)).toMatchObject({
      code: 1,
      stderr: textWith('Topic "missing" does not exist'),
    });
    await expectAgreementWithLab(portOf(cluster.node(1)), profile);
  },
);

test("holdfast explain says why it cannot reach a broker", async () => {
  const [closed] = await freePorts(1);
  expect(await holdfast(`explain orders --bootstrap-server 127.0.0.1:${closed}`)).toMatchObject({
    code: 1,
    stderr: textWith(new RegExp(`Cannot reach a broker.*127.0.0.1:${closed}: .*refused`, "si")),
  });
});
