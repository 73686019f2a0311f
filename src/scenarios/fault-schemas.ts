// The runtime form of faults.ts, for the inputs of the control API and for plans.
import * as z from "zod";
import { input, oneOf, unknownName, variants } from "../base/schema-builders.ts";
import { errorNames } from "../protocol/errors/kafka-error.ts";
import { CLUSTER_FAULTS, type ClusterFault, OTHER_FAULT_KINDS } from "./faults.ts";

/** A century. Without a limit, a node's timestamps could exceed the safe integers. */
const MAX_SKEW_MS = 100 * 365 * 86_400_000;

const count = z.int32().min(0);
const positive = z.int32().min(1);
const name = z.string().min(1);

export const skewMs = z.int().min(-MAX_SKEW_MS).max(MAX_SKEW_MS);

export const selector = z
  .union(
    [
      count.describe("A node id"),
      z.enum(["all", "controller"]),
      z.templateLiteral(["leader:", name, "/", z.int()]),
      z.templateLiteral(["coordinator:", name]),
      z.templateLiteral(["transaction-coordinator:", name]),
    ],
    {
      error: (issue) =>
        unknownName("node", issue.input, [
          "a node id",
          "all",
          "controller",
          "leader:TOPIC/PARTITION",
          "coordinator:GROUP",
          "transaction-coordinator:TRANSACTIONAL_ID",
        ]),
    },
  )
  .describe(
    'A node id, "all", "controller", "leader:TOPIC/PARTITION", "coordinator:GROUP" or ' +
      '"transaction-coordinator:TRANSACTIONAL_ID"',
  );

export const ERROR_ACTIONS = ["error", "error-after-effect"] as const;
export const PLAIN_ACTIONS = [
  "drop-request",
  "drop-response",
  "blackhole",
  "kill",
  "power-off",
] as const;
export const TIMED_ACTIONS = ["delay-request", "delay-response", "throttle"] as const;
export const ACTIONS = [...ERROR_ACTIONS, ...PLAIN_ACTIONS, ...TIMED_ACTIONS] as const;

export const injectedError = oneOf(
  "error",
  errorNames().filter((each) => each !== "NONE"),
);

// The keys of an object literal are the ones that its type lists.
export const CLUSTER_FAULT_KINDS = Object.keys(CLUSTER_FAULTS) as readonly ClusterFault["kind"][];
export const faultKind = z.enum([
  ...new Set([...CLUSTER_FAULT_KINDS, ...ACTIONS, ...OTHER_FAULT_KINDS]),
]);

const DISK_OPERATIONS = [
  "open",
  "create",
  "read",
  "writev",
  "datasync",
  "truncate",
  "size",
  "close",
  "rename",
  "remove",
  "mkdir",
  "list",
  "syncDir",
  "statfs",
  "lock",
] as const;
const diskOperation = z.enum(DISK_OPERATIONS);
const errno = z.string().regex(/^E[A-Z0-9]+$/, "must be an errno name such as EIO or ENOSPC");
const bytes = z.int().min(0);

export const diskRule = {
  fault: variants(
    "kind",
    ["error", "delay", "shortWrite", "flipBit"],
    [
      input({ kind: z.literal("error"), code: errno.optional() }),
      input({ kind: z.literal("delay"), ms: count }),
      input({ kind: z.literal("shortWrite"), bytes: bytes.optional(), code: errno.optional() }),
      input({
        kind: z.literal("flipBit"),
        position: bytes.optional(),
        bit: count.max(7).optional(),
      }),
    ],
  ),
  operation: z
    .union([diskOperation, z.array(diskOperation)], {
      error: (issue) => unknownName("operation", issue.input, DISK_OPERATIONS),
    })
    .optional(),
  path: name.optional().describe('A glob for the end of the path, such as "orders-0/*.log"'),
  after: count.optional().describe("Matching calls that succeed first; default 0"),
  times: positive.optional().describe("Calls that fail; default 1"),
  sticky: z.boolean().optional().describe("Whether all further calls fail"),
  at: oneOf("layer", ["call", "device"]).optional(),
};
