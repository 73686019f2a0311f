// The schemas that the table of faults, plans and the control API share.
import * as z from "zod";
import { DISK_OPERATIONS } from "../base/disk-operations.ts";
import { groupBy } from "../base/group-by.ts";
import { input, oneOf, variants } from "../base/schema-builders.ts";
import { unknownName } from "../base/unknown-name.ts";
import type { ParameterName } from "../intercept/faults/action-definition.ts";
import type { RequestAction } from "../intercept/faults/action-types.ts";
import { ACTION_NAMES, type ActionName, ACTIONS, PARAMETERS } from "../intercept/faults/actions.ts";
import { errorNames } from "../protocol/errors/kafka-error.ts";

const count = z.int32().min(0);
const positive = z.int32().min(1);
const name = z.string().min(1);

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

/** The schema for each type of parameter that a request action can take. */
const PARAMETER_TYPES = {
  "error-name": oneOf(
    "error",
    errorNames().filter((each) => each !== "NONE"),
  ),
  count,
};

/**
 * Returns an object schema for each group of `names` that take the same parameters. It has the action's
 * name under `key`, the parameters, and the properties of `shape`. `Value` is the type that results.
 */
export function actionVariants<Value>(
  key: string,
  names: readonly ActionName[],
  shape: z.ZodRawShape = {},
): [Variant<Value>, ...Variant<Value>[]] {
  const groups = groupBy(names, (each) => ACTIONS[each].parameters.join()).values();
  const options = Array.from(groups, (group) => {
    const parameters = group.flatMap((each): readonly ParameterName[] => ACTIONS[each].parameters);
    const schemas = parameters.map(
      (each) =>
        [each, PARAMETER_TYPES[PARAMETERS[each].type].describe(PARAMETERS[each].help)] as const,
    );
    return input({
      [key]: z.enum(group).describe("What happens to the request"),
      ...Object.fromEntries(schemas),
      ...shape,
    });
  });
  // The compiler cannot follow the loop, but the types derive from the same definitions.
  return options as unknown as [Variant<Value>, ...Variant<Value>[]];
}

type Variant<Value> = z.ZodObject & z.ZodType<Value, Value>;

/** Returns the schema of a request action together with the properties of `shape`. */
export function requestActionWith<Shape extends z.ZodRawShape>(
  shape: Shape,
): z.ZodType<WithAction<Shape>, WithAction<Shape>> {
  return variants("action", ACTION_NAMES, actionVariants<never>("action", ACTION_NAMES, shape));
}

type WithAction<Shape extends z.ZodRawShape> = RequestAction & z.output<z.ZodObject<Shape>>;

const diskOperation = z.enum(DISK_OPERATIONS);
const errno = z.string().regex(/^E[A-Z0-9]+$/, "must be an errno name such as EIO or ENOSPC");
const code = errno.optional().describe("For error and shortWrite: the errno, such as ENOSPC");
const bytes = z.int().min(0);

export const diskRule = {
  fault: variants(
    "kind",
    ["error", "delay", "shortWrite", "flipBit"],
    [
      input({ kind: z.literal("error").describe("The effect on a call"), code }),
      input({ kind: z.literal("delay"), ms: count.describe("For delay: the added time") }),
      input({
        kind: z.literal("shortWrite"),
        bytes: bytes.optional().describe("For shortWrite: the bytes that are written"),
        code,
      }),
      input({
        kind: z.literal("flipBit"),
        position: bytes.optional().describe("For flipBit: the byte's position in the file"),
        bit: count.max(7).optional().describe("For flipBit: the bit, 0 to 7"),
      }),
    ],
  ),
  operation: z
    .union([diskOperation, z.array(diskOperation)], {
      error: (issue) => unknownName("operation", issue.input, DISK_OPERATIONS),
    })
    .optional()
    .describe("Only these file system calls; default all"),
  path: name.optional().describe('A glob for the end of the path, such as "orders-0/*.log"'),
  after: count.optional().describe("Matching calls that succeed first; default 0"),
  times: positive.optional().describe("Calls that fail; default 1"),
  sticky: z.boolean().optional().describe("Whether all further calls fail"),
  at: oneOf("layer", ["call", "device"])
    .optional()
    .describe("Whether the broker's calls fail (the default), or the device below its page cache"),
};
