// The schemas that the table of faults, plans and the control API share.
import * as z from "zod";
import { input, oneOf, variants } from "../base/schema-builders.ts";
import { unknownName } from "../base/unknown-name.ts";
import type { ParameterName } from "../intercept/faults/action-definition.ts";
import type { RequestAction } from "../intercept/faults/action-types.ts";
import { ACTION_NAMES, type ActionName, ACTIONS, PARAMETERS } from "../intercept/faults/actions.ts";
import { errorNames } from "../protocol/errors/kafka-error.ts";

const count = z.int32().min(0);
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
  const groups = Map.groupBy(names, (each) => ACTIONS[each].parameters.join()).values();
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
