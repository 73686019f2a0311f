import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { auditCluster } from "../../../../src/audit/report/audit.ts";
import { combine } from "../../../../src/audit/report/combine.ts";
import { renderJunit } from "../../../../src/audit/report/formats/junit.ts";
import { renderMarkdown } from "../../../../src/audit/report/formats/markdown.ts";
import { renderHtml } from "../../../../src/audit/report/html/html.ts";
import { formatLines } from "../../../../src/audit/report/summary/layout.ts";
import { summaryOf } from "../../../../src/audit/report/summary/summary.ts";
import type { AuditReport } from "../../../../src/audit/report/model/types.ts";
import { errorsIn, groupFindings } from "../../../../src/audit/report/summary/verdict.ts";
import { RUN } from "../../../support/audit-reports.ts";
import { expectPitfall, PITFALLS } from "../../../support/pitfalls.ts";
import {
  FIXTURE_DIRECTORY,
  isSampled,
  outcomeOf,
  pack,
  unpack,
} from "../../../timelines/fixture.ts";
import { expectFormatsToAgree, screenOf } from "./support/formats.ts";
import { Script } from "./support/script.ts";

const names = new Set(readdirSync(FIXTURE_DIRECTORY).map((file) => file.replace(/\.\w+$/, "")));
const reports = new Map<string, Promise<AuditReport>>();

/** Audits a saved timeline once for all tests of this file. */
function reportOf(name: string): Promise<AuditReport> {
  return reports.getOrInsertComputed(name, () => {
    const { source, request } = unpack(readFileSync(join(FIXTURE_DIRECTORY, `${name}.br`)));
    return auditCluster(source, request);
  });
}

for (const name of names) {
  const path = join(FIXTURE_DIRECTORY, name);
  if (!isSampled(`${path}.br`)) continue;
  const { knownWrong, ...expected } = JSON.parse(readFileSync(`${path}.json`, "utf8")) as {
    knownWrong?: string;
  };
  const claim = knownWrong === undefined ? "gets its verdict" : "keeps its known wrong outcome";
  test(`the saved timeline ${name} ${claim}`, async () => {
    expect(outcomeOf(await reportOf(name)), knownWrong).toEqual(expected);
  });

  test(`all formats show the same results for the saved timeline ${name}`, async () => {
    await expectFormatsToAgree(await reportOf(name));
  });
}

test.for(PITFALLS)("the saved timeline of the pitfall %s gets its advice", async (name) => {
  expectPitfall(await reportOf(`pitfall-${name}`), name);
});

test("a pass ends in a few lines, and leaves the rest to the report", async () => {
  const report = { ...(await reportOf("core-filter-correct")), run: RUN };
  expect((await screenOf(report)).trim()).toMatchInlineSnapshot(`
    "Steps: 26 passed

    warning [duplicated]: 8 records duplicated.

    Report: report.html

    Faults hit: Kafka, the process and the input. No faults on: other services, such as a database.
    Assumed for offers: min.insync.replicas=2, fsync of every write. Kafka's defaults are 1 and none: try holdfast run
      --profile kafka --faults default,power-loss-all.
    Ids: 3,583 accepted = 2,688 arrived + 895 in stdout. 41 faults in 176.6 s on Holdfast, profile durable, seed 7.
    PASSED: No accepted record is missing (end to end), but with 8 records duplicated"
  `);
  const html = renderHtml(report);
  for (const text of ["delivered again", "Longest outage", "Outputs per input", "Counted apart"])
    expect(html).toContain(text);
});

test("every report of an interrupted run keeps the likely finding, with its cause and fix", async () => {
  const single = await reportOf("interrupted-at-a-likely-loss");
  for (const audit of [single, combine([await reportOf("slow-start"), single])]) {
    const report = { ...audit, run: RUN };
    const screen = await screenOf(report);
    expect(screen).toMatch(/^INCONCLUSIVE: /m);
    const files = [renderMarkdown, renderHtml, renderJunit, JSON.stringify];
    for (const text of [screen, ...files.map((render) => render(report))]) {
      expect(text).not.toContain("BROKEN");
      expect(text.replaceAll(/\s+/g, " ")).toMatch(
        /Likely finding: 13 accepted records missing after dependency-error.* failed with 503.*Await each write/,
      );
    }
  }
});

const DECIDING_STEPS = [
  ["core-breaker-dedup", "repeatable-work", 'Client "sarama" fetched it again'],
  ["core-filter-buffer", "copy-records", "past this record"],
  ["core-inbox-commit", "repeat-transaction", "COMMIT at DATABASE_URL hung"],
  ["core-join-memory", "durable-state", "committed offset 35 of orders-1"],
  ["core-offset-gap-looks-stale-buggy", "allow-offset-gaps", "Offset 248 of in-2, just before it"],
  ["core-offsets-apart", "position-with-output", "COMMIT at DATABASE_URL hung"],
  ["core-outbox-relay-cursor", "allow-late-rows", "succeeded for another record"],
  ["redelivery-meets-its-own-row", "repeatable-work", "failed with duplicate key (23505)."],
  ["duplicate-after-offset-gap", "allow-offset-gaps", "just before it, has a record of an aborted"],
  ["outbox-row-marked-before-the-ack", "keep-stored", "UPDATE at DATABASE_URL succeeded"],
] as const;

test.for(DECIDING_STEPS.filter(([name]) => isSampled(join(FIXTURE_DIRECTORY, `${name}.br`))))(
  "%s has one error, the fix %s, and its deciding step in the trace",
  async ([name, change, step]) => {
    const report = await reportOf(name);
    expect(groupFindings(errorsIn(report)).map(({ fix }) => fix.changes)).toEqual([[change]]);
    expect(formatLines(summaryOf(report).reasons[0]!)).toContain(step);
  },
);

test.for([
  ["backlog-dropped-after-a-restart", ["drop-nothing", "keep-across-rebalance"], true],
  ["input-dropped-during-recovery", ["keep-across-rebalance"], false],
] as const)(
  "the loss at a rebalance in %s gets the fixes %j, and names the step without a rebalance: %s",
  async ([name, changes, namesStep]) => {
    const [loss] = errorsIn(await reportOf(name));
    expect(loss!.fix.changes).toEqual(changes);
    expect(loss!.cause.includes("--faults backlog")).toBe(namesStep);
  },
);

test("a fixture keeps nothing of the machine that has recorded it", () => {
  const script = new Script();
  script.send(["key of laptop"]);
  const error =
    "/home/ann/app/main.js on desktop: file:/tmp/x/out, file:///tmp/y, http://db:80/a/b";
  const runEvents = () => [{ kind: "engine-error", timeMs: 0, error } as const];
  const timeline = { source: { ...script.source(), runEvents }, request: {} };
  expect([...unpack(pack(timeline, ["desktop"])).source.runEvents()]).toMatchObject([
    { error: "main.js on hidden: file:out, file:y, http://db:80/a/b" },
  ]);
  expect(() => pack(timeline, ["laptop"])).toThrow('A record contains "laptop"');
});
