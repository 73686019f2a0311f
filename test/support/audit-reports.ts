// Synthetic audit reports, for the tests of the code that presents them.
import type { FaultEvent } from "../../src/audit/checks/results/types.ts";
import type { AuditReport, Finding } from "../../src/audit/report/model/types.ts";
import type { RunDetails, RunReport } from "../../src/audit/report/model/reporter.ts";

const START_MS = Date.UTC(2026, 0, 1);

/** Text that tries to break out of HTML, XML and a terminal line. */
export const HOSTILE = `"'></title></script><img src=//127.0.0.1:1 onerror=alert(1)>]]>&amp;\u001B[2J\r\n\0\u009B\u202E\uD800\uFFFF`;
/** {@link HOSTILE} as a reader should see it. */
export const HOSTILE_SHOWN = String.raw`"'></title></script><img src=//127.0.0.1:1 onerror=alert(1)>]]>&amp;\u{1b}[2J\u{d}\u{a}\u{0}\u{9b}\u{202e}\u{d800}\u{ffff}`;

export const KILL: FaultEvent = {
  kind: "kill",
  description: "Node 1 was killed",
  scenario: "unreplicated-tail",
  nodeIds: [1],
  startMs: START_MS + 4_000,
  endMs: START_MS + 7_000,
};

export const LOST: Finding = {
  kind: "lost",
  severity: "error",
  message: "12 acknowledged records are missing from orders-0.",
  topic: "orders",
  partition: 0,
  count: 12,
  offsets: [
    { first: 300, last: 310 },
    { first: 315, last: 315 },
  ],
  clientId: "checkout",
  group: null,
  sampleKeys: ["order-300", "order-301"],
  originMs: START_MS,
  startMs: START_MS + 3_500,
  endMs: START_MS + 3_900,
  fault: KILL,
  causeCode: "unreplicated-tail",
  cause: "With acks=1 the leader acknowledged records that no follower had.",
  fix: {
    changes: ["acks-all"],
    library: "java",
    text: "Set acks=all on the producer.",
    configs: [{ scope: "producer", name: "acks", value: "all" }],
  },
  trace: {
    record: "the record at offset 300 of orders-0",
    steps: [
      { kind: "response", timeMs: START_MS + 3_500, text: "Node 1 acknowledged it at offset 300." },
    ],
    outcome: "orders-0 does not have it.",
  },
  quotes: [
    {
      timeMs: START_MS + 4_100,
      originMs: START_MS,
      process: "application",
      text: "Connection closed",
      count: 1,
    },
  ],
};

export const DUPLICATED: Finding = {
  ...LOST,
  kind: "duplicated",
  severity: "warning",
  message: "1 record is stored twice in orders-0.",
  count: 1,
  offsets: [{ first: 900, last: 900 }],
  sampleKeys: [],
  startMs: START_MS + 9_800,
  endMs: START_MS + 9_800,
  fault: null,
  causeCode: "repeated-by-producer",
  cause: "The producer retried without idempotence.",
  fix: {
    changes: ["idempotence"],
    library: "java",
    text: "Set enable.idempotence=true.",
    configs: [{ scope: "producer", name: "enable.idempotence", value: "true" }],
  },
};

export const RUN: RunDetails = {
  command: ["node", "checkout.js"],
  seed: 7,
  faults: ["kill"],
  unsupportedScenarios: [],
  scenarios: [],
  exitStatus: "exited with code 0",
  exitCode: 0,
  isInterrupted: false,
};

/** A report of 10 s in which the leader of orders-0 is killed. It passes unless a finding is an error. */
export function auditReport(changes: Partial<AuditReport> = {}): AuditReport {
  const { findings = [], doubts = [] } = changes;
  const withoutError = doubts.length === 0 ? "passed" : "inconclusive";
  const verdict = findings.some(({ severity }) => severity === "error") ? "failed" : withoutError;
  const change = (afterMs: number, leader: number | null, leaderEpoch: number, isr: number[]) => ({
    timeMs: START_MS + afterMs,
    topic: "orders",
    partition: 0,
    leader,
    leaderEpoch,
    isr,
    isUnclean: false,
  });
  return {
    verdict,
    ok: verdict === "passed",
    scope: "brokers",
    doubts,
    findings,
    warnings: [],
    assumptions: [],
    target: { kind: "holdfast", name: "Holdfast" },
    profile: "durable",
    totals: {
      clientIds: ["checkout"],
      sent: 1_010,
      acknowledged: 1_000,
      stored: 989,
      delivered: 0,
    },
    timeline: {
      startMs: START_MS,
      endMs: START_MS + 10_000,
      nodeIds: [1, 2, 3],
      faults: [KILL],
      partitionChanges: [
        change(0, 1, 0, [1, 2, 3]),
        change(4_000, null, 1, [2, 3]),
        change(4_500, 2, 2, [2, 3]),
        change(8_000, 2, 2, [1, 2, 3]),
      ],
      bucketMs: 1_000,
      acknowledged: [90, 100, 110, 100, 20, 160, 120, 100, 100, 100],
    },
    ...changes,
  };
}

/** Puts {@link HOSTILE} in every string that is free text. */
export function poison<T>(value: T): T {
  const isFreeText = (key: string): boolean =>
    !/^(verdict|kind|code|severity|scope|profile|state|end)$/.test(key);
  return JSON.parse(JSON.stringify(value), (key, each: unknown) =>
    typeof each === "string" && isFreeText(key) ? HOSTILE : each,
  ) as T;
}

/** A failing report and run with {@link HOSTILE} in every string that is free text. */
export function hostileAudit(): RunReport {
  const report = auditReport({
    findings: [{ ...LOST, group: "" }, DUPLICATED],
    warnings: [{ code: "no-fsync", message: "", topics: [""], clientIds: [""], fix: LOST.fix }],
    doubts: [
      { code: "run-broke", reason: "", remedy: "" },
      { reason: "", remedy: "" },
    ],
  });
  return poison({
    ...report,
    run: { ...RUN, replay: "", replayOnKafka: "", unsupportedScenarios: [""] },
  });
}
