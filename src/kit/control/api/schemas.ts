import * as z from "zod";
import { problemOfEntry } from "../../../audit/checks/results/risk.ts";
import { diskRule } from "../../../base/disk-fault-schema.ts";
import { ACTION_NAMES } from "../../../intercept/faults/actions.ts";
import { type ApiName, APIS } from "../../../protocol/apis.ts";
import { MAX_NEW_PARTITIONS } from "../../../protocol/codec/limits.ts";
import { requestActionWith } from "../../../faults/fault-schemas.ts";
import { PROFILES } from "../../../server/config/profiles.ts";
import { input, oneOf } from "../../../base/schema-builders.ts";
import { securityInfo, securityOptions } from "./security-schemas.ts";
import type {
  ClusterInfo,
  ClusterStatus,
  FaultInfo,
  LoggedRequest,
  NodeInfo,
  PartitionStatus,
  RequestFaultRule,
  TopicRecord,
} from "./types.ts";
import { TARGET_KINDS } from "../../../timeline/target-traits.ts";

// The runtime form of types.ts. Those types are not inferred from these schemas, because the package's
// declarations must not refer to zod. The annotations here keep the two in agreement.

export const DEFAULT_NODE_COUNT = 3;

export const count = z.int32().min(0);
export const positive = z.int32().min(1);
const bytes = z.int().min(0);
const nodeId = count.describe("A node id");
export const name = z.string().min(1);
const port = z.int().min(1).max(65_535);
const role = oneOf("role", ["broker", "controller"]);

export const config = z
  .record(
    z.string(),
    z.union([z.string(), z.number(), z.boolean()], "must be a string, a number or a boolean"),
  )
  .describe("Configs by their Kafka names");

export const addresses = z
  .record(
    z.string().regex(/^\d+$/),
    z.string().regex(/^(\[[\da-fA-F:.]+\]|[\w.-]+):\d{1,5}$/, "must be host:port"),
  )
  .describe("The host:port to advertise to clients, by node id");

export const wait = {
  timeoutMs: count.optional().describe("Time limit in milliseconds; default 30000"),
};
export const newPartitionCount = positive.max(
  MAX_NEW_PARTITIONS,
  `at most ${MAX_NEW_PARTITIONS} partitions can be created at once`,
);
export const topicOptions = {
  partitions: newPartitionCount.optional().describe("Number of partitions"),
  replicationFactor: positive.max(32_767).optional().describe("Number of replicas"),
  replicas: z
    .array(nodeId)
    .min(1)
    .optional()
    .describe("The node ids of each partition's replicas; the first is the leader"),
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
  target: oneOf("target", TARGET_KINDS).optional(),
  kafkaHome: name.optional(),
  kafkaVersion: name.optional(),
  nodes: z
    .union(
      [positive, z.array(nodeOptions).min(1)],
      "must be a number of nodes or a list of node options",
    )
    .optional(),
  config: config.optional(),
  topics: z.record(z.string(), input(topicOptions)).optional(),
  groups: z.record(name, input({ config: config.optional() })).optional(),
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
  schemaRegistryPort: port.optional(),
  ledger: z
    .union(
      [z.boolean(), input({ maxBytes: z.int().min(0).optional() })],
      "must be a boolean or an object with maxBytes",
    )
    .optional(),
  ...wait,
});

const apiNames = Object.values(APIS).map((api) => api.name as ApiName);

export const requestMatch = {
  api: oneOf("API", apiNames).optional().describe("Only requests of this API, such as Produce"),
  topic: name.optional().describe("Only requests for this topic"),
  partition: count.optional().describe("Only requests for this partition"),
  group: z.string().optional().describe("Only requests for this consumer group"),
  transactionalId: z.string().optional().describe("Only requests for this transactional id"),
  clientId: z.string().optional().describe("Only requests from this client"),
  node: nodeId.optional().describe("Only requests to the node with this id"),
};

const requestRule = {
  ...requestMatch,
  skip: count.optional().describe("Matching requests to let through first; default 0"),
  times: positive.optional().describe("Max requests that get the fault; default all"),
  probability: z
    .number()
    .min(0)
    .max(1)
    .optional()
    .describe("The chance that a request gets the fault, 0 to 1"),
  seed: z.int().optional().describe("The seed for the probability; default 1"),
};

export const requestFaultRule: z.ZodType<RequestFaultRule> = requestActionWith(requestRule);

const nodeIds = z.array(nodeId);

export const nodeInfo: z.ZodType<NodeInfo> = z.object({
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

export const affectedNodes = z.object({ nodes: z.array(nodeInfo) });

export const links = z.object({
  links: z.array(z.object({ from: nodeId, to: nodeId, isBlocked: z.boolean(), latencyMs: count })),
});

export const faultInfo: z.ZodType<FaultInfo> = z.discriminatedUnion("kind", [
  z.object({ id: count, hits: bytes, kind: z.literal("request"), rule: requestFaultRule }),
  z.object({
    id: count,
    hits: bytes,
    kind: z.literal("disk"),
    node: nodeId,
    rule: z.object(diskRule),
  }),
]);

export const clusterInfo: z.ZodType<ClusterInfo> = z.object({
  target: z.object({ kind: z.enum(TARGET_KINDS), name: z.string() }),
  controlUrl: z.string(),
  schemaRegistryUrl: z.string(),
  dataDir: z.string(),
  profile,
  security: securityInfo,
  ...affectedNodes.shape,
});

const offset = z.int().nullable().describe("An exclusive end offset; null if it is unknown");

export const partitionStatus: z.ZodType<PartitionStatus> = z.object({
  topic: z.string(),
  partition: count,
  leader: nodeId.nullable(),
  replicas: nodeIds,
  isr: nodeIds,
  elr: nodeIds,
  highWatermark: z.number().nullable(),
  unsyncedBytes: z.number().nullable(),
  logs: z
    .array(
      z.object({
        node: nodeId,
        logEndOffset: offset,
        highWatermark: offset,
        fsyncedOffset: offset,
      }),
    )
    .describe("The log of each replica, in the order of replicas"),
});

export const status: z.ZodType<ClusterStatus> = z.object({
  profile,
  ...affectedNodes.shape,
  controller: nodeId.nullable(),
  partitions: z.array(partitionStatus),
  ...links.shape,
  faults: z.array(faultInfo),
  problems: z.array(z.string()).describe("Why the cluster is not healthy; empty if it is"),
});

export const topicRecord: z.ZodType<TopicRecord> = z.object({
  partition: count,
  offset: z.int().min(0),
  key: z.string().nullable(),
  value: z.string().nullable(),
  headers: z.array(z.object({ key: z.string(), value: z.string().nullable() })),
});

export const loggedRequest: z.ZodType<LoggedRequest> = z.object({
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

/** An entry of the option `allow`. */
export const allowEntry = z
  .string('must be text, such as "acks-below-all:metrics", with no space after the colon')
  .refine((entry) => problemOfEntry(entry) === undefined, {
    error: ({ input: entry }) => problemOfEntry(String(entry)),
  });

export const allow = z
  .array(allowEntry)
  .optional()
  .describe("The untested risks to accept, each as CODE or CODE:SUBJECT");

export const faultIds = z
  .array(count)
  .optional()
  .describe("The request and disk faults of the test, of which one must have hit");
