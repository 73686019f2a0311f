// The table of control operations. The types, the HTTP routes, the OpenAPI document, the commands of
// `holdfast cluster` and their documentation follow from it. To add an operation, add an entry here, and a
// handler of the same name to one of the tables in `HANDLERS` (../../targets/supervisor/operations/handlers.ts).
//
// This file loads zod. The library, the CLI and the console's pages import only its types, and use catalog.ts.
import * as z from "zod";
import { FINDING_KINDS, GUARANTEES } from "../../../audit/checks/results/types.ts";
import { input, oneOf } from "../../../base/schema-builders.ts";
import { unknownName } from "../../../base/unknown-name.ts";
import { parse } from "../../../client/validate.ts";
import { BUILT_IN_SCENARIOS } from "../../../faults/scenarios/built-in.ts";
import {
  isCrashScenario,
  SCENARIO_NAMES,
  type ScenarioName,
} from "../../../faults/scenarios/table.ts";
import { selector } from "../../../faults/fault-schemas.ts";
import { schemaOf } from "../../../faults/table.ts";
import { auditReport } from "./audit-schemas.ts";
import {
  addresses,
  affectedNodes,
  allow,
  clusterInfo,
  config,
  count,
  faultIds,
  faultInfo,
  links,
  loggedRequest,
  name,
  nodeInfo,
  partitionStatus,
  positive,
  requestFaultRule,
  requestMatch,
  status,
  topicOptions,
  topicRecord,
  wait,
} from "./schemas.ts";
import { CERTIFICATE_KINDS } from "./security-names.ts";
import { acl, userCredentials } from "./security-schemas.ts";
import { TRAFFIC_OPERATIONS } from "./traffic-operations.ts";

/** The definition of one operation. It takes and returns one JSON object, and rejects with a ClusterError. */
export interface Operation {
  /** The heading under which the CLI's help lists the command. */
  readonly group: string;
  /**
   * How a call is ordered among the others.
   *
   * - `query`: changes nothing. It runs concurrently, and never delays a mutation.
   * - `mutation`: takes effect in the order of the calls, and resolves when the effect is in force.
   * - `waiting-mutation`: may then wait for a later mutation, as a starting node waits for a quorum.
   */
  readonly kind: "query" | "mutation" | "waiting-mutation";
  readonly summary: string;
  /** Each property needs a description, which is also its help in the CLI. */
  readonly input: z.ZodType;
  readonly output: z.ZodType;
  /** The properties of the input that are positional arguments in the CLI. All others are options. */
  readonly arguments?: readonly string[];
  /** Values that the CLI supplies for an argument or option that the user omits. */
  readonly commandDefaults?: Readonly<Record<string, string | number>>;
  /** Whether the route also responds to GET, for curl and browsers. Only for a query without input or secrets. */
  readonly allowsGet?: boolean;
  /** A valid input, for docs/reference/control-api.md. Required unless `{}` is valid. */
  readonly example?: object;
}

const { nodes } = schemaOf("kill");
const { topic, partition } = schemaOf("move-leader");
const nothing = input({});
const position = z.object({ partition: count, offset: z.int() });
const brokers = nodes.optional().describe("Default: all brokers");
const faultId = count.describe("The fault's id, from the result of its injection");
const successor = selector.optional().describe("The node to move to; default any other");
const previousConfigs = z.object({ previous: z.record(z.string(), z.string().nullable()) });
const sharePartition = {
  topic: name.optional().describe("With a share group, the topic of its share coordinator"),
  partition: count.optional().describe("With a share group, the partition of that topic"),
};
const startWait = {
  timeoutMs: count
    .optional()
    .describe("Time limit in milliseconds; default 60000, or 300000 for Apache Kafka"),
};
const startInput = input({ ...schemaOf("start"), config: config.optional(), ...startWait });
const scenarioAim = {
  topic: name.optional().describe("Aim only at this topic"),
  group: name.optional().describe("Aim only at this consumer group"),
  seed: z.int().optional().describe("Chooses the details; default 1"),
  timeoutMs: count
    .optional()
    .describe("How long to wait for a request; default 30000, and 90000 after a failover"),
  outageMs: count.optional().describe("How long an outage lasts; default 35000"),
};
const scenarioResult = z.object({
  name: z.string(),
  metTraffic: z.boolean().describe("False only if the scenario was cancelled"),
  steps: z.array(z.string()),
  victim: z
    .object({ node: z.int(), clientPort: z.int(), partitions: z.array(z.string()) })
    .optional()
    .describe(
      "The connection of the client that the caller is to kill, and the partitions in its last request",
    ),
});

const TABLE = {
  close: {
    group: "Cluster",
    kind: "mutation",
    summary: "Shut down all nodes and the control API; only a temporary data directory is removed",
    input: nothing,
    output: nothing,
  },
  info: {
    group: "Cluster",
    kind: "query",
    summary: "List the nodes with their addresses and process states",
    input: nothing,
    output: clusterInfo,
    allowsGet: true,
  },
  status: {
    group: "Cluster",
    kind: "query",
    summary: "Show the nodes, leaders, in-sync replicas and active faults",
    input: nothing,
    output: status,
    allowsGet: true,
  },
  waitUntilHealthy: {
    group: "Cluster",
    kind: "query",
    summary: "Wait until all nodes run and every partition has a leader and a full ISR",
    input: input(wait),
    output: status,
    example: { timeoutMs: 10_000 },
  },
  findNode: {
    group: "Cluster",
    kind: "query",
    summary: "Find the node that a selector names, waiting for an election if necessary",
    input: input({ node: selector, ...sharePartition, ...wait }),
    output: nodeInfo,
    arguments: ["node"],
    example: { node: "leader:orders/0" },
  },
  logs: {
    group: "Cluster",
    kind: "query",
    summary: "Read a node's log output",
    input: input({ node: selector }),
    output: z.object({ text: z.string() }),
    arguments: ["node"],
    example: { node: 1 },
  },
  audit: {
    group: "Cluster",
    kind: "query",
    summary: "Report which records of the application were lost, duplicated, abandoned or skipped",
    input: input({
      topics: z
        .array(name)
        .min(1)
        .optional()
        .describe("Audit only these topics, each of which must have a record; default all"),
      failOn: z
        .array(oneOf("kind of finding", FINDING_KINDS))
        .optional()
        .describe("The kinds of finding that are errors although they are warnings by default"),
      guarantee: z
        .array(oneOf("guarantee", GUARANTEES))
        .optional()
        .describe(
          "The application's promises: exactly-once makes duplicates errors, and ordered reordering",
        ),
      failedWrites: z
        .union([count, input({ atMost: count })], "must be a count, or { atMost: count }")
        .optional()
        .describe(
          "The number of records whose write the test has seen fail, exactly or at most; more fail the audit",
        ),
      allow,
      faultIds,
      ...wait,
    }),
    output: auditReport,
    example: { failOn: ["duplicated"] },
  },
  kill: onNodes(
    "Crash nodes with SIGKILL; written data survives, fsynced or not",
    schemaOf("kill"),
  ),
  powerOff: onNodes(
    "Simulate a power loss; nodes fall silent, and data that was not fsynced is lost",
    schemaOf("power-off"),
  ),
  pause: onNodes("Freeze nodes with SIGSTOP, like a long GC pause", schemaOf("pause")),
  resume: onNodes("Resume paused nodes", schemaOf("resume")),
  stop: onNodes("Shut nodes down cleanly", schemaOf("stop")),
  start: {
    group: "Nodes",
    kind: "waiting-mutation",
    summary: "Start nodes and wait until they serve clients",
    input: startInput,
    output: affectedNodes,
    arguments: ["nodes"],
    example: { nodes: ["all"] },
  },
  restart: {
    group: "Nodes",
    kind: "waiting-mutation",
    summary: "Shut nodes down cleanly, then start them",
    input: startInput,
    output: affectedNodes,
    arguments: ["nodes"],
    example: { nodes: [1], config: { "log.retention.ms": 60_000 } },
  },
  wipeDisk: onNodes(
    "Kill nodes and delete their data, as if their disks were replaced",
    schemaOf("wipe-disk"),
  ),
  skewClock: {
    group: "Nodes",
    kind: "mutation",
    summary: "Set the nodes' wall clocks ahead of the real time, or behind it",
    input: input(schemaOf("skew-clock")),
    output: affectedNodes,
    arguments: ["nodes"],
    example: { nodes: [1], ms: 60_000 },
  },
  advertise: {
    group: "Nodes",
    kind: "waiting-mutation",
    summary: "Change the addresses that brokers advertise to clients",
    input: input({ addresses }),
    output: affectedNodes,
    arguments: ["addresses"],
    example: { addresses: { 1: "localhost:32771" } },
  },
  changeAddress: {
    group: "Nodes",
    kind: "waiting-mutation",
    summary: "Restart a broker with another client port; a second call moves it back",
    input: input({ ...schemaOf("change-address"), ...startWait }),
    output: affectedNodes,
    arguments: ["node"],
    example: { node: 3 },
  },
  partitionNetwork: {
    group: "Network between nodes",
    kind: "mutation",
    summary: "Block traffic between groups of nodes; clients still reach every node",
    input: input(schemaOf("partition-network")),
    output: links,
    arguments: ["groups"],
    example: { groups: [[1], [2, 3]] },
  },
  isolate: {
    group: "Network between nodes",
    kind: "mutation",
    summary: "Block traffic between one node and all others; clients still reach it",
    input: input(schemaOf("isolate")),
    output: links,
    arguments: ["node"],
    example: { node: "controller" },
  },
  degrade: {
    group: "Network between nodes",
    kind: "mutation",
    summary: "Delay the traffic from one node to another",
    input: input(schemaOf("degrade")),
    output: links,
    arguments: ["from", "to"],
    example: { from: 1, to: "all", latencyMs: 200 },
  },
  heal: {
    group: "Network between nodes",
    kind: "mutation",
    summary: "Remove all network partitions and delays between nodes",
    input: input(schemaOf("heal")),
    output: links,
  },
  injectRequestFault: {
    group: "Request and disk faults",
    kind: "mutation",
    summary: "Fail, drop or delay client requests that match a rule",
    input: requestFaultRule,
    output: faultInfo,
    arguments: ["action"],
    example: { api: "Produce", topic: "orders", action: "drop-response", times: 1 },
  },
  injectDiskFault: {
    group: "Request and disk faults",
    kind: "mutation",
    summary: "Fail, delay or corrupt a node's file system calls that match a rule",
    input: input(schemaOf("disk-fault")),
    output: faultInfo,
    arguments: ["node", "kind"],
    example: { node: 1, operation: "datasync", fault: { kind: "error" } },
  },
  faults: {
    group: "Request and disk faults",
    kind: "query",
    summary: "List the request and disk faults that are in force",
    input: nothing,
    output: z.object({ faults: z.array(faultInfo) }),
  },
  fault: {
    group: "Request and disk faults",
    kind: "query",
    summary: "Show a fault and how often it has hit",
    input: input({ id: faultId }),
    output: faultInfo,
    arguments: ["id"],
    example: { id: 1 },
  },
  waitForHit: {
    group: "Request and disk faults",
    kind: "query",
    summary: "Wait until a fault has hit",
    input: input({
      id: faultId,
      count: positive.optional().describe("The number of hits to wait for; default 1"),
      ...wait,
    }),
    output: faultInfo,
    arguments: ["id"],
    example: { id: 1, count: 2 },
  },
  removeFault: {
    group: "Request and disk faults",
    kind: "mutation",
    summary: "Remove a request fault or a disk fault",
    input: input({ id: faultId }),
    output: faultInfo,
    arguments: ["id"],
    example: { id: 1 },
  },
  requests: {
    group: "Request and disk faults",
    kind: "query",
    summary: "List the most recent client requests",
    input: input({
      ...requestMatch,
      fault: count.optional().describe("Only requests that got the fault with this id"),
      limit: positive.optional().describe("Max number of requests"),
    }),
    output: z.object({ requests: z.array(loggedRequest) }),
    commandDefaults: { limit: 50 },
    example: { api: "Produce", limit: 10 },
  },
  // Scenarios run one at a time. Other mutations take effect between their steps.
  scenario: {
    group: "Scenarios",
    kind: "mutation",
    summary: "Aim a named sequence of faults at the clients' traffic, then restore the cluster",
    input: scenarioInput(SCENARIO_NAMES),
    output: scenarioResult,
    arguments: ["name"],
    example: { name: "unreplicated-tail", topic: "orders" },
  },
  startScenario: {
    group: "Scenarios",
    kind: "mutation",
    summary: "Start a scenario, and respond as soon as no request of a client can miss it",
    // A crash scenario returns when the caller must kill its application, so it cannot run in the background.
    input: scenarioInput(SCENARIO_NAMES.filter((each) => !isCrashScenario(each))).extend({
      waitsForCaller: z
        .boolean()
        .optional()
        .describe("Keep a dead node down until keep-down says otherwise"),
    }),
    output: z.object({ id: z.int().describe("The id to pass to wait-for-scenario") }),
    arguments: ["name"],
    example: { name: "lost-ack", topic: "orders" },
  },
  waitForScenario: {
    group: "Scenarios",
    kind: "query",
    summary: "Wait until a started scenario has ended, and show what it did",
    input: input({ id: z.int().describe("The id from start-scenario") }),
    output: scenarioResult,
    arguments: ["id"],
    example: { id: 1 },
  },
  cancelScenarios: {
    group: "Scenarios",
    kind: "mutation",
    summary: "Stop all scenarios before their next fault, and take back their faults",
    input: nothing,
    output: nothing,
  },
  createTopic: {
    group: "Topics and groups",
    kind: "waiting-mutation",
    summary: "Create a topic and wait until its partitions have leaders",
    input: input({ topic: name.describe("The topic's name"), ...topicOptions, ...wait }),
    output: nothing,
    arguments: ["topic"],
    example: { topic: "orders", partitions: 3 },
  },
  readTopic: {
    group: "Topics and groups",
    kind: "query",
    summary: "Read all committed records of a topic, waiting for leaders and open transactions",
    input: input({
      topic,
      encoding: oneOf("encoding", ["utf8", "base64"])
        .optional()
        .describe("The encoding of keys, values and header values; default utf8"),
      ...wait,
    }),
    output: z.object({ records: z.array(topicRecord) }),
    arguments: ["topic"],
    example: { topic: "orders" },
  },
  readIds: {
    group: "Topics and groups",
    kind: "query",
    summary: "Read the ids of keepSending() in a topic's committed records, one page at a time",
    input: input({
      topic,
      partition: count.optional().describe("The partition in which the page begins; default 0"),
      offset: z.int().min(0).optional().describe("The offset at which it begins; default 0"),
      withTexts: z.boolean().optional().describe("Add the fields of each record"),
      ...wait,
    }),
    output: z.object({
      records: z.array(
        position.extend({
          ids: z.array(z.string()),
          checksum: z.int(),
          text: z.string().optional(),
          texts: z.array(z.string()).optional(),
        }),
      ),
      next: position.nullable(),
    }),
    arguments: ["topic"],
    example: { topic: "orders" },
  },
  readGroups: {
    group: "Topics and groups",
    kind: "query",
    summary:
      "List a topic's consumer groups and their offsets, as far as their coordinators respond",
    input: input({ topic }),
    output: z.object({
      groups: z.array(
        z.object({ group: z.string(), hasMembers: z.boolean(), offsets: z.array(position) }),
      ),
    }),
    arguments: ["topic"],
    example: { topic: "orders" },
  },
  ...TRAFFIC_OPERATIONS,
  waitForIsr: {
    group: "Topics and groups",
    kind: "query",
    summary: "Wait until a partition's ISR has exactly this many members",
    input: input({
      topic,
      partition,
      size: positive.describe("The number of in-sync replicas"),
      ...wait,
    }),
    output: partitionStatus,
    arguments: ["topic", "partition"],
    commandDefaults: { partition: 0 },
    example: { topic: "orders", partition: 0, size: 1 },
  },
  waitForLeaderChange: {
    group: "Topics and groups",
    kind: "query",
    summary: "Wait until a node no longer leads a partition, which may then be offline",
    input: input({ topic, partition, from: count.describe("The id of the old leader"), ...wait }),
    output: partitionStatus,
    arguments: ["topic", "partition"],
    commandDefaults: { partition: 0 },
    example: { topic: "orders", partition: 0, from: 1 },
  },
  moveLeader: {
    group: "Topics and groups",
    kind: "waiting-mutation",
    summary: "Move a partition's leadership to another in-sync replica",
    input: input({ ...schemaOf("move-leader"), to: successor, ...wait }),
    output: nodeInfo,
    arguments: ["topic", "partition"],
    commandDefaults: { partition: 0 },
    example: { topic: "orders", partition: 0, to: 2 },
  },
  moveCoordinator: {
    group: "Topics and groups",
    kind: "waiting-mutation",
    summary:
      "Move the coordinator of a group, a share partition or a transactional id to another broker",
    input: input({ ...sharePartition, ...schemaOf("move-coordinator"), to: successor, ...wait }),
    output: nodeInfo,
    arguments: ["group"],
    example: { group: "billing" },
  },
  rebalance: {
    group: "Topics and groups",
    kind: "waiting-mutation",
    summary: "Make a consumer group rebalance",
    input: input({ ...schemaOf("rebalance"), ...wait }),
    output: nothing,
    arguments: ["group"],
    example: { group: "billing" },
  },
  addPartitions: {
    group: "Topics and groups",
    kind: "waiting-mutation",
    summary: "Add partitions to a topic",
    input: input({ ...schemaOf("add-partitions"), ...wait }),
    output: z.object({ partitionCount: count }),
    arguments: ["topic"],
    example: { topic: "orders", count: 2 },
  },
  configureTopic: {
    group: "Topics and groups",
    kind: "waiting-mutation",
    summary: "Set or remove configs of a topic",
    input: input({ ...schemaOf("configure-topic"), ...wait }),
    output: previousConfigs,
    arguments: ["topic"],
    example: { topic: "orders", config: { "min.insync.replicas": 1 } },
  },
  configureGroup: {
    group: "Topics and groups",
    kind: "waiting-mutation",
    summary: "Set or remove configs of a group",
    input: input({
      group: name.describe("The group's id"),
      config: schemaOf("configure-topic").config.describe("Group configs; null removes one"),
      ...wait,
    }),
    output: previousConfigs,
    arguments: ["group"],
    example: { group: "workers", config: { "share.auto.offset.reset": "earliest" } },
  },
  reassign: {
    group: "Topics and groups",
    kind: "waiting-mutation",
    summary: "Move a partition to other replicas and wait until that is complete",
    input: input({ ...schemaOf("reassign"), ...wait }),
    output: z.object({ previous: z.array(count) }),
    arguments: ["topic", "partition", "replicas"],
    example: { topic: "orders", partition: 0, replicas: [2, 3] },
  },
  electUnclean: {
    group: "Topics and groups",
    kind: "waiting-mutation",
    summary: "Elect any running replica of an offline partition, even if that loses records",
    input: input({ ...schemaOf("elect-unclean"), ...wait }),
    output: nodeInfo,
    arguments: ["topic", "partition"],
    example: { topic: "orders", partition: 0 },
  },
  expireProducers: {
    group: "Topics and groups",
    kind: "waiting-mutation",
    summary: "Make a partition forget its producers, as after producer.id.expiration.ms",
    input: input({ ...schemaOf("expire-producers"), ...wait }),
    output: nothing,
    arguments: ["topic", "partition"],
    example: { topic: "orders", partition: 0 },
  },
  expireTransactionalId: {
    group: "Topics and groups",
    kind: "waiting-mutation",
    summary: "Make the coordinator forget a transactional id once it has no open transaction",
    input: input({ ...schemaOf("expire-transactional-id"), ...wait }),
    output: nothing,
    arguments: ["transactionalId"],
    example: { transactionalId: "billing-1" },
  },
  // This and `clientConfig` are the only operations that return secrets.
  credentials: {
    group: "Security",
    kind: "query",
    summary: "Read the certificate authority, and each user's password and client certificate",
    input: nothing,
    output: z.object({ ca: z.string().nullable(), users: z.array(userCredentials) }),
  },
  clientConfig: {
    group: "Security",
    kind: "query",
    summary: "Read the properties with which a client connects, including its secrets",
    input: input({
      client: oneOf("client", ["librdkafka", "java"]).describe("The kind of client"),
      user: name.optional().describe("Default: the first user"),
    }),
    output: z.record(z.string(), z.string()),
    example: { client: "librdkafka", user: "shop" },
  },
  expireSessions: {
    group: "Security",
    kind: "mutation",
    summary: "Expire SASL sessions, so that their clients must reconnect and authenticate",
    input: input({ user: name.optional().describe("Only this user's sessions"), nodes: brokers }),
    output: z.object({ count }),
    arguments: ["nodes"],
    example: { user: "shop" },
  },
  rotateCertificate: {
    group: "Security",
    kind: "mutation",
    summary: "Give brokers a new TLS certificate; open connections are kept",
    input: input({
      to: oneOf("kind of certificate", CERTIFICATE_KINDS)
        .optional()
        .describe("The new certificate; default valid"),
      nodes: brokers,
    }),
    output: affectedNodes,
    arguments: ["nodes"],
    example: { nodes: [1], to: "expired" },
  },
  grantAcl: {
    group: "Security",
    kind: "waiting-mutation",
    summary: "Add an ACL and wait until the brokers enforce it",
    input: acl.safeExtend(wait),
    output: nothing,
    arguments: ["user", "operations"],
    example: { user: "shop", operations: ["Write"], topic: "orders" },
  },
  revokeAcl: {
    group: "Security",
    kind: "waiting-mutation",
    summary: "Remove an ACL; open connections lose the right too",
    input: acl.safeExtend(wait),
    output: nothing,
    arguments: ["user", "operations"],
    example: { user: "shop", operations: ["Write"], topic: "orders" },
  },
} satisfies Record<string, Operation>;

export type OperationName = keyof typeof TABLE;
export type InputOf<Name extends OperationName> = DeepReadonly<
  z.infer<(typeof TABLE)[Name]["input"]>
>;
export type OutputOf<Name extends OperationName> = DeepReadonly<
  z.infer<(typeof TABLE)[Name]["output"]>
>;
type DeepReadonly<T> = { readonly [Key in keyof T]: DeepReadonly<T[Key]> };

/**
 * Everything that can be done to a running cluster. The supervisor implements these operations; the
 * TypeScript API, the HTTP control API and the CLI call them.
 */
export type Operations = {
  readonly [Name in OperationName]: (input: InputOf<Name>) => Promise<OutputOf<Name>>;
};

/** The state of the nodes that an operation acted on, after it. */
export type AffectedNodes = DeepReadonly<z.infer<typeof affectedNodes>>;

export const OPERATIONS: Readonly<Record<OperationName, Operation>> = TABLE;

export const OPERATION_NAMES = Object.keys(TABLE).filter(
  (key): key is OperationName => key in TABLE,
);

/** Validates an operation's input. Throws ClusterError with the code INVALID_ARGUMENT. */
export function parseInput<Name extends OperationName>(
  operation: Name,
  value: unknown,
): InputOf<Name> {
  // `InputOf` is inferred from this schema.
  return parse(operation, OPERATIONS[operation].input, value) as InputOf<Name>;
}

/** Validates the input and calls the operation, synchronously so that calls keep their order. */
export async function invoke<Name extends OperationName>(
  operations: Operations,
  operation: Name,
  value: unknown,
): Promise<OutputOf<Name>> {
  return operations[operation](parseInput(operation, value));
}

/** Defines a mutation that takes only nodes. */
function onNodes(summary: string, shape: { nodes: typeof nodes }) {
  return {
    group: "Nodes",
    kind: "mutation",
    summary,
    input: input(shape),
    output: affectedNodes,
    arguments: ["nodes"],
    example: { nodes: [1, 2] },
  } satisfies Operation;
}

/** Defines the input of an operation that plays one of the scenarios in `names`. */
function scenarioInput(names: readonly ScenarioName[]) {
  const error = ({ input: value }: { input: unknown }): string =>
    typeof value === "string" && BUILT_IN_SCENARIOS.has(value)
      ? `${value} needs a run, which controls the application's processes and its input. Use it with "holdfast run".`
      : unknownName("scenario", value, names);
  return input({ name: z.enum(names, { error }).describe("The scenario"), ...scenarioAim });
}
