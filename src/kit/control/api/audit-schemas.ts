import * as z from "zod";
import {
  ABSENCE_TERMS,
  ASSUMPTION_CODES,
  FINDING_KINDS,
  SEVERITIES,
  VERDICTS,
} from "../../../audit/checks/results/types.ts";
import {
  type Advice,
  type AuditReport,
  type Doubt,
  type Finding,
  type Warning,
  TRACE_STEP_KINDS,
} from "../../../audit/report/model/types.ts";
import { LAST_SEEN } from "../../../audit/checks/results/non-delivery.ts";
import { faultKind } from "../../../faults/table.ts";
import { TARGET_KINDS } from "../../../timeline/target-traits.ts";

// The runtime form of the audit's report (src/audit/report/model/types.ts), for the OpenAPI document.

const texts = z.array(z.string());
const nodeIds = z.array(z.int());
const timeMs = z.number().describe("Milliseconds since the epoch");

/** A code from a set that may grow, so that the document does not list its members. */
function code<Code extends string>(): z.ZodType<Code> {
  return z.string() as z.ZodType as z.ZodType<Code>;
}

const advice = z.object({
  changes: z.array(code<Advice["changes"][number]>()),
  library: code<NonNullable<Advice["library"]>>().nullable(),
  framework: code<NonNullable<Advice["framework"]>>().optional(),
  text: z.string(),
  configs: z.array(
    z.object({
      scope: z.enum(["producer", "consumer", "topic", "group"]),
      name: z.string(),
      value: z.string(),
    }),
  ),
});

const fault = z.object({
  kind: faultKind,
  description: z.string(),
  scenario: z.string().nullable(),
  nodeIds,
  startMs: timeMs,
  endMs: timeMs.nullable(),
});

const quotes = z.array(
  z.object({
    timeMs,
    originMs: timeMs,
    process: z.string(),
    text: z.string(),
    count: z.int(),
    frame: z.object({ file: z.string(), line: z.int() }).optional(),
  }),
);

const finding = z.object({
  kind: z.enum(FINDING_KINDS),
  severity: z.enum(SEVERITIES),
  message: z.string(),
  topic: z.string().nullable(),
  partition: z.int().nullable(),
  count: z.int(),
  offsets: z.array(z.object({ first: z.int(), last: z.int() })),
  clientId: z.string().nullable(),
  group: z.string().nullable(),
  sampleKeys: texts,
  startMs: timeMs,
  endMs: timeMs,
  fault: fault.nullable(),
  causeCode: code<Finding["causeCode"]>(),
  cause: z.string(),
  fix: advice,
  originMs: z.number(),
  trace: z.object({
    record: z.string(),
    steps: z.array(
      z.object({
        kind: z.enum(TRACE_STEP_KINDS),
        timeMs,
        text: z.string(),
        isDecisive: z.literal(true).optional(),
      }),
    ),
    outcome: z.string(),
  }),
  quotes: quotes.optional(),
  sampleIds: texts.optional(),
  lastSeen: z.enum(LAST_SEEN).optional(),
  isUnaccepted: z.boolean().optional(),
  sameRecordsAs: z.enum(FINDING_KINDS).optional(),
});

const doubt = z.object({
  code: code<NonNullable<Doubt["code"]>>().optional(),
  reason: z.string(),
  remedy: z.string(),
  entries: texts.optional(),
  quotes: quotes.optional(),
});

const warning = z.object({
  code: code<Warning["code"]>(),
  message: z.string(),
  topics: texts.optional(),
  clientIds: texts.optional(),
  fix: advice.optional(),
});

const partitionChange = z.object({
  timeMs,
  topic: z.string(),
  partition: z.int(),
  leader: z.int().nullable(),
  leaderEpoch: z.int(),
  isr: nodeIds,
  isUnclean: z.boolean(),
});

const missedDependency = z.object({
  name: z.string(),
  origin: z.enum(["variable", "placeholder", "compose"]),
  needsFault: z.boolean(),
  wasCalled: z.boolean(),
});

/** The schema of an AuditReport. */
export const auditReport: z.ZodType<AuditReport> = z.object({
  verdict: z.enum(VERDICTS),
  ok: z.boolean().describe("Whether the verdict is passed"),
  scope: z.enum(["end-to-end", "aggregate", "brokers"]),
  doubts: z.array(doubt).describe("Why the audit cannot pass even without an error"),
  risks: z.array(doubt).optional().describe("The risks that the option allow lacks"),
  allowed: texts.optional().describe("The risks that the option allow has matched"),
  trafficIds: z
    .object({ harmed: z.array(z.int()), atRestart: z.array(z.int()), disturbed: z.array(z.int()) })
    .optional()
    .describe(
      "Only from audit-traffic: the positions of the ids that a fault has harmed or disturbed",
    ),
  coverage: z.object({ hit: texts, missed: texts, untested: texts, skipped: texts }).optional(),
  dependencies: z
    .object({
      broken: texts,
      spared: texts,
      unused: texts,
      undescribed: texts,
      missed: z.array(missedDependency).optional(),
    })
    .optional(),
  findings: z.array(finding),
  warnings: z.array(warning).describe("What else is worth knowing. It does not change the verdict"),
  assumptions: z
    .array(
      z.object({
        code: z.enum(ASSUMPTION_CODES),
        topics: texts,
        statement: z.string().optional(),
        message: z.string(),
      }),
    )
    .describe("The defaults of Holdfast on which the result rests, and which Apache Kafka lacks"),
  target: z.object({ kind: z.enum(TARGET_KINDS), name: z.string() }),
  profile: z.enum(["durable", "kafka"]),
  totals: z.object({
    clientIds: texts,
    sent: z.int(),
    acknowledged: z.int(),
    stored: z.int().nullable().describe("Null if a log could not be read"),
    delivered: z.int(),
    accepted: z.int().optional(),
    arrived: z.int().optional(),
    alternatives: z.array(z.object({ sink: z.string(), count: z.int() })).optional(),
    absent: z.record(z.enum(ABSENCE_TERMS), z.int()).optional(),
    apart: z.object({ invalid: z.int(), aborted: z.int(), unusual: z.int() }).optional(),
    outputsPerInput: z.array(z.object({ sink: z.string(), count: z.int() })).optional(),
    sinksWithoutPattern: texts.optional(),
  }),
  timeline: z.object({
    startMs: timeMs,
    endMs: timeMs,
    nodeIds,
    faults: z.array(fault),
    partitionChanges: z.array(partitionChange),
    bucketMs: z.number(),
    acknowledged: z.array(z.int()),
  }),
});
