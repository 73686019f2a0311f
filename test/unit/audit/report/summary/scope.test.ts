import { describe, expect, test } from "vitest";
import type { FaultCoverage } from "../../../../../src/audit/checks/applications/coverage.ts";
import type { DependencyScope } from "../../../../../src/audit/checks/applications/dependency-use.ts";
import type { ClientUse, FaultEvent } from "../../../../../src/audit/checks/results/types.ts";
import { renderHtml } from "../../../../../src/audit/report/html/html.ts";
import { renderJunit } from "../../../../../src/audit/report/formats/junit.ts";
import type { Report } from "../../../../../src/audit/report/model/reporter.ts";
import { describeDetails, describeScope } from "../../../../../src/audit/report/summary/scope.ts";
import { describeStep } from "../../../../../src/audit/report/summary/steps.ts";
import { formatSummary } from "../../../../../src/audit/report/summary/summary.ts";
import { conclusionOf } from "../../../../../src/audit/report/summary/verdict.ts";
import { auditReport, KILL, LOST } from "../../../../support/audit-reports.ts";
import { Script } from "../../checks/support/script.ts";

const CRASH: FaultEvent[] = [
  { ...KILL, kind: "blackhole", scenario: "application-crash" },
  { ...KILL, kind: "application-crash", scenario: "application-crash" },
];

function scopeOf(faults: FaultEvent[], changes: Partial<FaultCoverage> = {}): string | undefined {
  const hit = faults.map(({ scenario }) => scenario ?? "");
  const report = auditReport({
    scope: "end-to-end",
    coverage: { hit, missed: [], untested: [], skipped: [], ...changes },
    timeline: { ...auditReport().timeline, faults },
  });
  return [...conclusionOf(report).notes, ...describeDetails(report)].join(" ");
}

describe("stated-scope", () => {
  test.each([
    ["Faults hit: Kafka and the process. No faults on: other services", [KILL, ...CRASH]],
    ["Faults hit: Kafka. No faults on: the process and other services", [KILL]],
    ["Faults hit: the process. No faults on: Kafka and other services", CRASH],
  ])("a pass says %s", (start, faults) => {
    expect(scopeOf(faults)).toContain(`${start}, such as a database.`);
  });

  test("a pass names the scenarios that were skipped, and those that had nothing to test", () => {
    expect(scopeOf([KILL], { skipped: ["throttling"], untested: ["leader-move"] })).toMatch(
      /\. Left out with --skip: throttling\. .*1 scenario had nothing to test: leader-move\. The application has no/,
    );
  });

  test.for<[FaultEvent[], Partial<DependencyScope>, string]>([
    [[KILL, ...CRASH], { broken: ["db"] }, "Faults hit: Kafka, the process and db."],
    [[], { broken: ["db"] }, "Faults hit: db. No faults on: Kafka and the process."],
    [
      [KILL, ...CRASH],
      { spared: ["db"], unused: ["cache"] },
      "Faults hit: Kafka and the process. No faults on: db and cache (never called).",
    ],
    [
      [KILL, ...CRASH],
      { undescribed: ["127.0.0.1:5432", "10.0.0.5:8080"] },
      "Faults hit: Kafka and the process. No faults on: the database at :5432, the server at 10.0.0.5:8080 (add --dependency).",
    ],
  ])("a pass names the other servers: %#", ([faults, scope, line]) => {
    const report = auditReport({
      scope: "end-to-end",
      dependencies: { broken: [], spared: [], unused: [], undescribed: [], ...scope },
      timeline: { ...auditReport().timeline, faults },
    });
    expect(describeScope(report)[0]).toBe(line);
  });

  test("a pass names its longest outages, and Kafka is down only while all nodes are", () => {
    const down = (nodeId: number, startMs: number, endMs: number) => ({
      ...KILL,
      nodeIds: [nodeId],
      startMs,
      endMs,
    });
    const inTurn = [down(1, 0, 9_000), down(2, 9_000, 10_000), down(3, 11_000, 12_000)];
    const together = [down(1, 20_000, 24_000), down(2, 20_000, 25_000), down(3, 21_000, 26_000)];
    const database = { ...down(1, 30_000, 35_000), kind: "dependency-down", nodeIds: [] } as const;
    expect(scopeOf(inTurn)).toContain("Longest outage: 9.0 s of one broker.");
    expect(scopeOf([...inTurn, ...together, database])).toContain(
      "Longest outage: 3.0 s of Kafka, 9.0 s of one broker and 5.0 s of a dependency.",
    );
  });

  describe("after an outage of a topic's writes", () => {
    const JAVA: ClientUse = { library: "java", role: "producer" };
    const linesOf = (
      endMs: number,
      clients: readonly ClientUse[] | undefined,
      scenario = "write-outage",
    ) => {
      const faults = [{ ...KILL, kind: "error", scenario, startMs: 0, endMs } as const];
      const timeline = { ...auditReport().timeline, faults };
      const report = auditReport({ scope: "end-to-end", clients, timeline });
      return [...describeDetails(report), ...describeScope(report).slice(1)];
    };

    test("a pass names it, and the --outage that would outlast the producer's retries", async () => {
      const script = new Script();
      script.connect("app", "apache-kafka-java");
      script.send(["a"], { clientId: "app" });
      expect(linesOf(35_000, (await script.audit()).clients).slice(0, 2)).toEqual([
        "Longest outage: 35.0 s of writes to a topic.",
        "By default, the Java client retries a write for 120 s. To outlast that, pass --outage 135s.",
      ]);
      expect(linesOf(135_000, [JAVA, { ...JAVA, library: "librdkafka" }])[1]).toContain(
        "--outage 315s",
      );
    });

    test.for<[string, number, ClientUse, string?]>([
      ["the outage was longer", 135_000, JAVA],
      ["the library has no known timeout", 35_000, { ...JAVA, library: "kafkajs" }],
      ["the producer is transactional", 35_000, { ...JAVA, role: "transactional-producer" }],
      ["the errors were no outage", 35_000, JAVA, "retriable-errors"],
    ])("a pass names no delivery timeout if %s", ([, endMs, client, scenario]) => {
      expect(linesOf(endMs, [client], scenario).join()).not.toContain("--outage");
    });
  });

  describe("the reported bug that a run avoids", () => {
    const RUN = { run: {} } as Partial<Report>;
    async function linesOf(software: string, isMember: boolean, changes = RUN): Promise<string[]> {
      const script = new Script();
      script.connect("reader", software);
      script.send(["a"], { clientId: "reader" });
      if (isMember) script.join();
      const lines = describeScope({ ...(await script.audit()), ...changes });
      return lines.filter((line) => line.includes("reported bug"));
    }

    test("is named if librdkafka is a member of a group", async () => {
      expect(await linesOf("librdkafka", true)).toEqual([
        "Not played: starting/coordinator-move, which stalls librdkafka through a reported bug (https://github.com/confluentinc/librdkafka/issues/5586).",
      ]);
    });

    const coverage = { hit: ["starting/coordinator-move"], missed: [], untested: [], skipped: [] };
    test.for<[string, ...Parameters<typeof linesOf>]>([
      ["for a producer", "librdkafka", false],
      ["for another library", "sarama", true],
      ["if the step was played", "librdkafka", true, { ...RUN, coverage }],
      ["by an exploration", "librdkafka", true, { ...RUN, exploration: {} } as Partial<Report>],
      ["by the audit of a cluster", "librdkafka", true, {}],
    ])("is not named %s", async ([, ...args]) => {
      expect(await linesOf(...args)).toEqual([]);
    });
  });

  test("a pass names the processes that no fault has ended", () => {
    expect(scopeOf(CRASH, { sparedProcesses: ["api"] })).toContain(
      "No fault stopped or killed api.",
    );
  });

  test("a pass whose steps all had nothing to test says that no fault was injected", () => {
    expect(scopeOf([], { untested: ["leader-move"] })).toContain("No fault was injected.");
  });

  test("a pass says that no fault was asked for", () => {
    expect(scopeOf([])).toBe("No fault was asked for.");
  });

  test("a failure has no scope", () => {
    expect(formatSummary(auditReport({ findings: [LOST] }))).not.toContain("Faults hit");
  });
});

test.for([formatSummary, renderHtml, renderJunit])(
  "each format says why a step had nothing to test (%#)",
  (render) => {
    const step = describeStep({
      number: 1,
      name: "leader-move",
      aim: "",
      result: "skipped",
      startMs: 0,
      durationMs: 1,
      findings: [],
      absentCount: 0,
      skipReason: "It has one replica.",
    });
    const coverage = { hit: ["lost-ack"], missed: [], untested: [step.name], skipped: [] };
    const text = render(auditReport({ coverage, steps: [step] }));
    expect(text).toContain("leader-move had nothing to test: It has one replica.");
    expect(text).not.toContain("no matching traffic");
  },
);
