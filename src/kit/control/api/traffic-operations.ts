// The part of the table in operations.ts through which a traffic (`keepSending`) gets its audit and its diagnoses, and follows a scenario.
import * as z from "zod";
import { input } from "../../../base/schema-builders.ts";
import { schemaOf } from "../../../faults/table.ts";
import { auditReport } from "./audit-schemas.ts";
import { allow, count, faultIds, wait } from "./schemas.ts";

const { topic } = schemaOf("move-leader");
const nothing = input({});
const sinkTopic = topic
  .optional()
  .describe("The topic in which the traffic counts, unless its sink is a function");
const traffic = {
  topic,
  sinkTopic,
  startMs: z.number().describe("When the traffic began, from begin-traffic"),
  ids: z.array(z.string()).optional().describe("Its acknowledged ids, in their order"),
};
const lack = z.object({
  timeMs: z.number(),
  ids: z.array(z.string()),
  killedOn: z.array(z.string()).optional(),
});
const countedSend = z.object({
  id: z.string(),
  timeMs: z.number(),
  partition: count.optional(),
  offset: count.optional(),
  arrived: z.enum(["none", "some", "all"]),
  isDuplicated: z.boolean(),
});

export const TRAFFIC_OPERATIONS = {
  beginTraffic: {
    group: "Topics and groups",
    kind: "query",
    summary: "Read the time of the audits' clock, and the faults that are in force",
    input: nothing,
    output: z.object({ startMs: z.number(), faultIds: z.array(count) }),
  },
  recordTraffic: {
    group: "Topics and groups",
    kind: "mutation",
    summary: "Tell later audits that a traffic has counted its records in its topic or its sink",
    input: input({
      ...traffic,
      rowCount: count
        .optional()
        .describe("The number of records that each id must have in the sink"),
      lacks: z
        .array(lack)
        .optional()
        .describe("The ids that were committed while the sink lacked them"),
    }),
    output: nothing,
    arguments: ["topic"],
    example: { topic: "orders", startMs: 0 },
  },
  auditTraffic: {
    group: "Topics and groups",
    kind: "query",
    summary: "Audit what has happened to the topics with a traffic's ids since it began",
    input: input({
      ...traffic,
      sends: z
        .array(countedSend)
        .optional()
        .describe("Each send and what the sink has of it, to explain losses and duplicates"),
      faultIds,
      allow,
      ...wait,
    }),
    output: auditReport,
    arguments: ["topic"],
    example: { topic: "orders", startMs: 0 },
  },
  keepDown: {
    group: "Scenarios",
    kind: "query",
    summary:
      "Wait until a scenario with waitsForCaller keeps a node down, and keep it so for the scenario's timeout",
    input: input({
      id: z.int().describe("The id from start-scenario"),
      isDone: z.boolean().optional().describe("Let the node return"),
    }),
    output: z.object({
      led: z
        .array(z.string())
        .nullable()
        .describe("The partitions that it has led, or null if no node is kept down"),
    }),
    arguments: ["id"],
    example: { id: 1 },
  },
  waitForDisconnect: {
    group: "Scenarios",
    kind: "query",
    summary:
      "Wait until the connection that a crash scenario has named is closed, or until the timeout",
    input: input({
      node: z.int().describe("The node's id"),
      clientPort: z.int().describe("The client's port"),
      ...wait,
    }),
    output: z.object({ isClosed: z.boolean() }),
    arguments: ["node", "clientPort"],
    example: { node: 1, clientPort: 50_000, timeoutMs: 500 },
  },
  diagnoseWrites: {
    group: "Topics and groups",
    kind: "query",
    summary: "Say why writes to a topic stall: its problems, the faults, and its leaders' requests",
    input: input({
      topic,
      durationMs: count.describe("How far to look back for Produce requests, in milliseconds"),
    }),
    output: z.object({
      sentences: z.array(z.string()),
      oldLeaders: z
        .array(z.int())
        .describe("The former leaders that got the last request for a partition"),
    }),
    arguments: ["topic"],
    commandDefaults: { durationMs: 10_000 },
    example: { topic: "orders", durationMs: 10_000 },
  },
  diagnoseFetches: {
    group: "Topics and groups",
    kind: "query",
    summary:
      "Say why a topic's consumers stall: its problems, the faults, and its leaders' requests",
    input: input({
      topic,
      durationMs: count.describe("How far to look back for Fetch requests, in milliseconds"),
    }),
    output: z.object({ sentences: z.array(z.string()) }),
    arguments: ["topic"],
    commandDefaults: { durationMs: 10_000 },
    example: { topic: "orders", durationMs: 10_000 },
  },
} as const;
