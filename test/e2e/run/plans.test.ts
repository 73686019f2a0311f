import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect } from "vitest";
import { breakdownsIn } from "../../../src/audit/report/summary/verdict.ts";
import type { Plan } from "../../../src/index.ts";
import { holdfast, textWith } from "../../support/cli.ts";
import { PRODUCER, reportIn, test } from "./support.ts";

/** Runs the command line in a folder with these files. */
async function runWith(folder: string, files: Readonly<Record<string, string>>, line: string) {
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
  const result = await holdfast(`run --topic orders --report out ${line}`, { folder });
  expect(result.stdout, result.stderr).toContain("Report: ");
  return { ...result, directory: join(folder, "out"), report: reportIn(join(folder, "out")) };
}

describe.concurrent("holdfast run --plan", () => {
  test("aims fault steps at their requests, and runs the command until the plan is complete", async ({
    folder,
  }) => {
    const plan: Plan = {
      version: 1,
      steps: [
        {
          trigger: { operation: "Produce", topic: "orders", occurrence: 3 },
          fault: { kind: "drop-response" },
        },
        // With acks=1, the isolated leader acknowledges a write that the next step destroys.
        {
          trigger: { operation: "Produce", occurrence: 2, at: "before" },
          fault: { kind: "isolate", node: "receiver" },
          keep: true,
        },
        {
          trigger: { operation: "Produce", occurrence: 2, at: "after" },
          fault: { kind: "kill", nodes: ["receiver"] },
          until: "failover",
        },
        { trigger: { operation: "EndTxn", timeoutMs: 1 }, fault: { kind: "drop-request" } },
      ],
    };
    const files = { "plan.json": JSON.stringify(plan) };
    const { code, stderr, report, directory } = await runWith(
      folder,
      files,
      `--plan plan.json --timeout 1ms -- ${PRODUCER} --acks 1`,
    );
    expect([code, breakdownsIn(report), report.run.seed]).toEqual([3, [], null]);
    expect(report.run.scenarios).toMatchObject([
      { name: "drop-response", metTraffic: true },
      {
        name: "isolate+kill",
        metTraffic: true,
        steps: [
          textWith(/isolate .* before the Produce/),
          textWith(/kill .* after the Produce/),
          textWith("became the leader"),
        ],
      },
      { name: "drop-request", metTraffic: false },
    ]);
    const firstOffsetOf = (kind: string) =>
      report.findings.find((each) => each.kind === kind)?.offsets[0]?.first;
    // The third record is stored at offsets 2 and 3. The write after its retry meets the isolated leader.
    expect([firstOffsetOf("duplicated"), firstOffsetOf("lost")]).toEqual([3, 4]);
    expect(report.doubts.map(({ reason }) => reason)).toContainEqual(
      textWith("never hit the application: drop-request."),
    );
    expect(stderr).toMatch(/- +\d\/\d +drop-request .* no request to aim at arrived/);
    expect(JSON.parse(readFileSync(join(directory, "plan.json"), "utf8"))).toEqual(plan);
  });
});
