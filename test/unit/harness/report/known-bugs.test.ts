import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { Evidence } from "../../../../src/harness/checks/evidence/evidence.ts";
import type { CodedFinding } from "../../../../src/harness/checks/findings/findings.ts";
import { auditCluster } from "../../../../src/harness/report/audit.ts";
import { knownBugOf } from "../../../../src/harness/report/known-bugs.ts";
import { FIXTURE_DIRECTORY, unpack } from "../../../timelines/fixture.ts";
import { Script } from "../checks/support/script.ts";
import { ScriptedRun } from "../checks/support/scripted-run.ts";

const PYTHON = "confluent-kafka-python 2.16.2-rdkafka-2.16.2";

/** Returns the number of the issue that a stall matches. A step is "restart", or an API with its error. */
function issueOf(software: string, kind: string, steps: readonly string[]): string | undefined {
  const [script, run, [name, version]] = [new Script(), new ScriptedRun(), software.split(" ")];
  script.connect("app", name, 3, version);
  for (const [api = "", ...errors] of steps.map((step) => step.split(" "))) {
    if (api === "restart") run.restart();
    else run.send(api, { errors });
    run.tick();
  }
  const evidence = new Evidence({ ...script.source(), runEvents: () => run.events });
  const stall = { cause: { code: "stall" }, fault: { kind }, endMs: run.nowMs } as CodedFinding;
  return knownBugOf(evidence, stall)?.url.split("/").at(-1);
}

test.each([
  [PYTHON, "rebalance", ["OffsetFetch NOT_COORDINATOR", "Heartbeat"], "5586"],
  [PYTHON, "rebalance", ["OffsetFetch NOT_COORDINATOR", "OffsetFetch"], undefined],
  [PYTHON, "rebalance", ["OffsetFetch NOT_COORDINATOR", "restart"], undefined],
  ["sarama 1.45", "rebalance", ["OffsetFetch NOT_COORDINATOR"], undefined],
  [PYTHON, "power-off", ["EndTxn", "AddOffsetsToTxn", "Heartbeat"], "5511"],
  [PYTHON, "power-off", ["AddOffsetsToTxn", "TxnOffsetCommit"], undefined],
  [PYTHON, "rebalance", ["AddOffsetsToTxn"], undefined],
  [
    "confluent-kafka-javascript 3.0.0-librdkafka-2.9.0",
    "power-off",
    ["AddOffsetsToTxn"],
    undefined,
  ],
])("a stall of %s after %s with the requests %j matches %s", (software, fault, steps, issue) => {
  expect(issueOf(software, fault, steps)).toBe(issue);
});

test("a finding that matches names the bug as a possible cause, and advises its workaround", async () => {
  const path = `${FIXTURE_DIRECTORY}/reported-kafkajs-retry-skips-partition.br`;
  const { source, request } = unpack(readFileSync(path));
  const [finding] = (await auditCluster(source, request)).findings;
  expect(finding?.cause).toMatch(/match a known bug of kafkajs .* may be the cause: \S+1798/);
  expect(finding?.fix.changes).toContain("one-partition-per-send");
});
