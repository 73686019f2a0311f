import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import type { Plan } from "../../../src/index.ts";
import { holdfast, textWith } from "../../support/cli.ts";
import { PRODUCER, reportIn, temporaryFolder } from "./support.ts";

/** Runs the command line in a folder with these files. */
async function runWith(files: Readonly<Record<string, string>>, line: string) {
  const folder = temporaryFolder();
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
  const result = await holdfast(`run --topic orders --report out ${line}`, { folder });
  expect(result.stdout, result.stderr).toContain("Report: ");
  return { ...result, directory: join(folder, "out"), report: reportIn(join(folder, "out")) };
}

function moduleWith(play: string): Record<string, string> {
  const scenario = `{ apis: ["Produce"], needs: ["requests", "processes"], async play(run, write) { ${play} } }`;
  return { "mine.mjs": `export default { mine: ${scenario} };` };
}

describe("holdfast run --plan", () => {
  test("aims fault steps at their requests, and runs a service until the plan is complete", async () => {
    const plan: Plan = {
      version: 1,
      steps: [
        {
          trigger: { api: "Produce", topic: "orders", occurrence: 3 },
          fault: { kind: "drop-response" },
        },
        // With acks=1, the isolated leader acknowledges a write that the next step destroys.
        {
          trigger: { api: "Produce", occurrence: 2, at: "before" },
          fault: { kind: "isolate", node: "receiver" },
          keep: true,
        },
        {
          trigger: { api: "Produce", occurrence: 2, at: "after" },
          fault: { kind: "kill", nodes: ["receiver"] },
          until: "failover",
        },
        { trigger: { api: "EndTxn", timeoutMs: 1 }, fault: { kind: "drop-request" } },
      ],
    };
    const files = { "plan.json": JSON.stringify(plan) };
    const { code, stderr, report, directory } = await runWith(
      files,
      `--plan plan.json --duration 1ms -- ${PRODUCER} --acks 1`,
    );
    expect([code, report.run.failures, report.run.seed]).toEqual([3, [], null]);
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
    expect(report.caveats).toContainEqual(textWith("not completed: drop-request."));
    expect(stderr).toContain("drop-request: No request to aim at arrived.");
    expect(JSON.parse(readFileSync(join(directory, "plan.json"), "utf8"))).toEqual(plan);
  });
});

describe("holdfast run --scenario", () => {
  test("plays only the user's scenario", async () => {
    const files = moduleWith(
      'await run.failRequest(write, { action: "drop-response" }); run.log("Dropped.");',
    );
    const { code, report } = await runWith(files, `--scenario mine.mjs -- ${PRODUCER} --count 3`);
    expect([code, report.run.faults]).toEqual([0, ["mine"]]);
    expect(report.run.scenarios[0]).toEqual({
      name: "mine",
      metTraffic: true,
      steps: ["Dropped."],
    });
    expect(report.findings).toMatchObject([{ kind: "duplicated", fault: { scenario: "mine" } }]);
  });

  test.for([
    [
      "throws",
      "",
      'await run.inject({ kind: "kill", nodes: ["all"] }); throw new Error("Oops");',
      'The scenario "mine" failed: Oops',
    ],
    [
      "hangs",
      "--scenario-timeout 100ms ",
      "await new Promise(() => setInterval(() => {}, 1000));",
      'The scenario "mine" did not finish within 100 ms',
    ],
  ])(
    "fails, restores the cluster and exits if the scenario %s",
    async ([, options, play, failure]) => {
      const line = `--scenario mine.mjs ${options}--duration 1h -- ${PRODUCER}`;
      const { code, stdout, report } = await runWith(moduleWith(play!), line);
      expect([code, report.incomplete, report.run.failures[0]]).toEqual([
        1,
        [],
        textWith(failure!),
      ]);
      expect(stdout).toContain(`FAILED: The faults could not be completed. ${failure}`);
    },
  );
});
