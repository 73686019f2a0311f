import * as z from "zod";
import { FINDING_KINDS } from "../../audit/api/types.ts";
import { parse } from "../../client/validate.ts";
import { ACTION_NAMES } from "../../intercept/faults/actions.ts";
import { APIS } from "../../protocol/apis.ts";
import { SCENARIO_NAMES } from "../../scenarios/built-in.ts";
import { diskRule, requestActionWith, selector, skewMs } from "../../scenarios/fault-schemas.ts";
import { PROFILES } from "../../server/config/profiles.ts";
import { auditReport } from "./audit-schemas.ts";
import type { InputOf, OperationName, Operations, OutputOf } from "./operations.ts";
import { input, oneOf } from "../../base/schema-builders.ts";
import { CERTIFICATE_KINDS } from "./security-names.ts";
import { acl, securityInfo, securityOptions, userCredentials } from "./security-schemas.ts";
import type { ClusterSpec } from "./types.ts";

// The runtime form of types.ts. It validates every input, and produces the OpenAPI document.

const count = z.int32().min(0);
const positive = z.int32().min(1);
const bytes = z.int().min(0);
const nodeId = count.describe("A node id");
const name = z.string().min(1);
const port = z.int().min(1).max(65_535);
const nothing = input({});
const role = oneOf("role", ["broker", "controller"]);

const config = z
  .record(
    z.string(),
    z.union([z.string(), z.number(), z.boolean()], "must be a string, a number or a boolean"),
  )
  .describe("Configs by their Kafka names");

const addresses = z
  .record(
    z.string().regex(/^\d+$/),
    z.string().regex(/^(\[[\da-fA-F:.]+\]|[\w.-]+):\d{1,5}$/, "must be host:port"),
  )
  .describe("The host:port to advertise to clients, by node id");

const nodes = { nodes: z.array(selector).min(1) };
const brokers = { nodes: nodes.nodes.optional().describe("Default: all brokers") };
const node = { node: selector };
const wait = { timeoutMs: count.optional().describe("Time limit in milliseconds; default 30000") };
const start = {
  config: config.optional(),
  wait: z
    .boolean()
    .optional()
    .describe("Whether to wait until the nodes serve clients; default true"),
  ...wait,
};
const topicOptions = {
  partitions: positive.optional(),
  replicationFactor: positive.max(32_767).optional(),
  config: config.optional(),
};

const nodeOptions = input({
  id: nodeId.optional(),
  roles: z.array(role).min(1).optional(),
  rack: name.optional(),
  config: config.optional(),
});

const profile = oneOf("profile", PROFILES);

/** The schema of a ClusterSpec. */
export const clusterSpec = input({
  nodes: z
    .union(
      [positive, z.array(nodeOptions).min(1)],
      "must be a number of nodes or a list of node options",
    )
    .optional(),
  config: config.optional(),
  topics: z.record(z.string(), input(topicOptions)).optional(),
  profile: profile.optional(),
  security: securityOptions.optional(),
  dataDir: name.optional(),
  basePort: port.optional(),
  host: name.optional(),
  advertise: addresses.optional(),
  control: input({
    host: name.optional(),
    port: port.or(z.literal(0)).optional(),
    token: name.optional(),
  }).optional(),
  ledger: z
    .union(
      [z.boolean(), input({ maxBytes: z.int().min(0).optional() })],
      "must be a boolean or an object with maxBytes",
    )
    .optional(),
  ...wait,
});

/** Other properties are ignored, so that a test can pass the messages that it has consumed. */
const processedOffset = z.object({
  topic: name,
  partition: count,
  offset: z.union([z.int().min(0), z.string().regex(/^\d{1,15}$/)], "must be an offset"),
  group: z.string().optional(),
});

const requestMatch = {
  api: oneOf(
    "API",
    Object.values(APIS).map((api) => api.name),
  ).optional(),
  topic: name.optional(),
  partition: count.optional(),
  group: z.string().optional(),
  transactionalId: z.string().optional(),
  clientId: z.string().optional(),
  node: nodeId.optional(),
};

const requestRule = {
  ...requestMatch,
  skip: count.optional().describe("Matching requests to let through first; default 0"),
  times: positive.optional().describe("Max requests that get the fault; default all"),
  probability: z.number().min(0).max(1).optional(),
  seed: z.int().optional(),
};

const requestFaultRule = requestActionWith(requestRule);

const nodeIds = z.array(nodeId);

const nodeInfo = z.object({
  id: nodeId,
  roles: z.array(role),
  state: z.enum(["starting", "running", "paused", "stopped", "killed", "powered-off", "crashed"]),
  pid: count.nullable(),
  address: z.string().nullable(),
  advertisedAddress: z.string().nullable(),
  controllerAddress: z.string(),
  adminUrl: z.string(),
  dataDir: z.string(),
});

const affectedNodes = z.object({ nodes: z.array(nodeInfo) });

const links = z.object({
  links: z.array(z.object({ from: nodeId, to: nodeId, isBlocked: z.boolean(), latencyMs: count })),
});

const faultInfo = z.discriminatedUnion("kind", [
  z.object({ id: count, hits: bytes, kind: z.literal("request"), rule: requestFaultRule }),
  z.object({
    id: count,
    hits: bytes,
    kind: z.literal("disk"),
    node: nodeId,
    rule: z.object(diskRule),
  }),
]);

const status = z.object({
  profile,
  ...affectedNodes.shape,
  controller: nodeId.nullable(),
  partitions: z.array(
    z.object({
      topic: z.string(),
      partition: count,
      leader: nodeId.nullable(),
      replicas: nodeIds,
      isr: nodeIds,
      elr: nodeIds,
      highWatermark: z.number().nullable(),
      unsyncedBytes: z.number().nullable(),
    }),
  ),
  ...links.shape,
  faults: z.array(faultInfo),
  problems: z.array(z.string()).describe("Why the cluster is not healthy; empty if it is"),
});

const loggedRequest = z.object({
  timestampMs: z.number(),
  node: nodeId,
  api: z.string(),
  apiVersion: z.int(),
  clientId: z.string().nullable(),
  correlationId: z.int(),
  topics: z.array(z.object({ topic: z.string(), partitions: z.array(z.int()) })),
  groups: z.array(z.string()),
  transactionalIds: z.array(z.string()),
  errors: z.array(z.string()).nullable(),
  fault: z.object({ id: count, action: z.enum(ACTION_NAMES) }).nullable(),
});

/** The description of one operation. */
export interface OperationSchema<Name extends OperationName = OperationName> {
  readonly summary: string;
  readonly input: z.ZodType<InputOf<Name>>;
  readonly output: z.ZodType<OutputOf<Name>>;
}

/** The summary and the schemas of each operation. */
export const OPERATIONS: { readonly [Name in OperationName]: OperationSchema<Name> } = {
  info: {
    summary: "List the nodes with their addresses and process states",
    input: nothing,
    output: z.object({
      controlUrl: z.string(),
      dataDir: z.string(),
      profile,
      security: securityInfo,
      ...affectedNodes.shape,
    }),
  },
  credentials: {
    summary: "Read the certificate authority, and each user's password and client certificate",
    input: nothing,
    output: z.object({ ca: z.string().nullable(), users: z.array(userCredentials) }),
  },
  clientConfig: {
    summary: "Read the properties with which a client connects, including its secrets",
    input: input({
      client: oneOf("client", ["librdkafka", "java"]),
      user: name.optional().describe("Default: the first user"),
    }),
    output: z.record(z.string(), z.string()),
  },
  status: {
    summary: "Show the nodes, leaders, in-sync replicas and active faults",
    input: nothing,
    output: status,
  },
  waitUntilHealthy: {
    summary: "Wait until all nodes run and every partition has a leader and a full ISR",
    input: input(wait),
    output: status,
  },
  findNode: {
    summary: "Find the node that a selector names, waiting for an election if necessary",
    input: input({ ...node, ...wait }),
    output: nodeInfo,
  },
  logs: {
    summary: "Read a node's log output",
    input: input(node),
    output: z.object({ text: z.string() }),
  },
  requests: {
    summary: "List the client requests that the nodes have received",
    input: input({ ...requestMatch, fault: count.optional(), limit: positive.optional() }),
    output: z.object({ requests: z.array(loggedRequest) }),
  },
  audit: {
    summary: "Report which records of the application were lost, duplicated, abandoned or skipped",
    input: input({
      failOn: z
        .array(oneOf("kind of finding", FINDING_KINDS))
        .optional()
        .describe("The kinds of finding that are errors although they are warnings by default"),
      processed: z
        .array(processedOffset)
        .optional()
        .describe("The records that the application has processed"),
      ...wait,
    }),
    output: auditReport,
  },
  fault: {
    summary: "Show a fault and how often it has struck",
    input: input({ id: count }),
    output: faultInfo,
  },
  waitForHit: {
    summary: "Wait until a fault has struck",
    input: input({ id: count, count: positive.optional(), ...wait }),
    output: faultInfo,
  },
  kill: {
    summary: "Crash nodes with SIGKILL; written data survives, fsynced or not",
    input: input(nodes),
    output: affectedNodes,
  },
  powerOff: {
    summary: "Simulate a power loss; data that was not fsynced is lost",
    input: input(nodes),
    output: affectedNodes,
  },
  pause: {
    summary: "Freeze nodes with SIGSTOP, like a long GC pause",
    input: input(nodes),
    output: affectedNodes,
  },
  resume: { summary: "Resume paused nodes", input: input(nodes), output: affectedNodes },
  stop: { summary: "Shut nodes down cleanly", input: input(nodes), output: affectedNodes },
  start: {
    summary: "Start nodes and wait until they serve clients",
    input: input({ ...nodes, ...start }),
    output: affectedNodes,
  },
  restart: {
    summary: "Shut nodes down cleanly, then start them",
    input: input({ ...nodes, ...start }),
    output: affectedNodes,
  },
  wipeDisk: {
    summary: "Delete all data of nodes, as if their disks were replaced",
    input: input(nodes),
    output: affectedNodes,
  },
  skewClock: {
    summary: "Set the offset of the nodes' wall clocks from the real time",
    input: input({ ...nodes, ms: skewMs }),
    output: affectedNodes,
  },
  advertise: {
    summary: "Change the addresses that brokers advertise to clients",
    input: input({ addresses }),
    output: affectedNodes,
  },
  createTopic: {
    summary: "Create a topic and wait until its partitions have leaders",
    input: input({ topic: name, ...topicOptions, ...wait }),
    output: nothing,
  },
  moveLeader: {
    summary: "Move a partition's leadership to another in-sync replica",
    input: input({ topic: name, partition: count, to: selector.optional(), ...wait }),
    output: nodeInfo,
  },
  moveCoordinator: {
    summary: "Move the coordinator of either a group or a transactional id to another broker",
    input: input({
      group: name.optional(),
      transactionalId: name.optional(),
      to: selector.optional(),
      ...wait,
    }),
    output: nodeInfo,
  },
  rebalance: {
    summary: "Make a consumer group rebalance",
    input: input({ group: name, ...wait }),
    output: nothing,
  },
  expireSessions: {
    summary: "Expire SASL sessions, so that their clients must reconnect and authenticate",
    input: input({ user: name.optional().describe("Default: all users"), ...brokers }),
    output: z.object({ count }),
  },
  rotateCertificate: {
    summary: "Give brokers a new TLS certificate; open connections are kept",
    input: input({ to: oneOf("kind of certificate", CERTIFICATE_KINDS).optional(), ...brokers }),
    output: affectedNodes,
  },
  grantAcl: {
    summary: "Add an ACL and wait until the brokers enforce it",
    input: acl.safeExtend(wait),
    output: nothing,
  },
  revokeAcl: {
    summary: "Remove an ACL and wait until the brokers no longer apply it",
    input: acl.safeExtend(wait),
    output: nothing,
  },
  partitionNetwork: {
    summary: "Block traffic between groups of nodes; clients still reach every node",
    input: input({
      groups: z.array(z.array(selector).min(1)).min(2),
      oneWay: z
        .boolean()
        .optional()
        .describe("Block only the traffic from each group to later groups"),
    }),
    output: links,
  },
  isolate: {
    summary: "Block traffic between one node and all others; clients still reach it",
    input: input(node),
    output: links,
  },
  degrade: {
    summary: "Delay the traffic from one node to another",
    input: input({ from: selector, to: selector, latencyMs: count }),
    output: links,
  },
  heal: {
    summary: "Remove all network partitions and delays between nodes",
    input: nothing,
    output: links,
  },
  injectRequestFault: {
    summary: "Fail, drop or delay client requests that match a rule",
    input: requestFaultRule,
    output: faultInfo,
  },
  injectDiskFault: {
    summary: "Fail, delay or corrupt a node's file system calls that match a rule",
    input: input({ ...node, ...diskRule }),
    output: faultInfo,
  },
  removeFault: {
    summary: "Remove a request fault or a disk fault",
    input: input({ id: count }),
    output: faultInfo,
  },
  scenario: {
    summary: "Aim a named sequence of faults at the clients' traffic, then restore the cluster",
    input: input({
      name: oneOf("scenario", SCENARIO_NAMES),
      topic: name.optional(),
      group: name.optional(),
      seed: z.int().optional(),
      timeoutMs: count.optional().describe("How long to wait for a request; default 30000"),
    }),
    output: z.object({
      name: z.string(),
      metTraffic: z.boolean(),
      steps: z.array(z.string()),
    }),
  },
  cancelScenarios: {
    summary: "Stop the scenarios that wait for traffic, and wait for the one in progress",
    input: nothing,
    output: nothing,
  },
  close: { summary: "End all nodes and the control API", input: nothing, output: nothing },
};

/** Validates the options of a new cluster. Throws ClusterError with the code INVALID_ARGUMENT. */
export function parseSpec(value: unknown): ClusterSpec {
  return parse("startCluster", clusterSpec, value);
}

/** Validates an operation's input. Throws ClusterError with the code INVALID_ARGUMENT. */
export function parseInput<Name extends OperationName>(
  operation: Name,
  value: unknown,
): InputOf<Name> {
  return parse(operation, OPERATIONS[operation].input, value);
}

/** `Operations` in the mapped form that lets TypeScript relate a name to its input and output. */
type OperationTable = {
  readonly [Name in OperationName]: (input: InputOf<Name>) => Promise<OutputOf<Name>>;
};

/** Validates the input and calls the operation, synchronously so that calls keep their order. */
export async function invoke<Name extends OperationName>(
  operations: Operations,
  operation: Name,
  value: unknown,
): Promise<OutputOf<Name>> {
  const table: OperationTable = operations;
  return table[operation](parseInput(operation, value));
}
