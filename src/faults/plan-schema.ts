import * as z from "zod";
import { canHit } from "../base/disk-operations.ts";
import { mapAll } from "../base/map-all.ts";
import { input, oneOf, variants } from "../base/schema-builders.ts";
import { ClusterError } from "../client/errors.ts";
import { parse } from "../client/validate.ts";
import { ACTION_NAMES } from "../intercept/faults/actions.ts";
import { reportedNameOf } from "./combinations/table.ts";
import { actionVariants, selector } from "./fault-schemas.ts";
import {
  type DependencyStep,
  type FaultStep,
  type Plan,
  PLAN_VERSION,
  type PlannedFault,
  type PlanStep,
  type RequestFault,
  type ScenarioStep,
} from "./model/plan.ts";
import { problemOf } from "./plan-rules.ts";
import {
  APPLICATION_FAULTS,
  CLUSTER_FAULTS,
  type ClusterFaultKind,
  DEPENDENCY_FAULTS,
  EXPIRY_FAULTS,
  kindsOf,
} from "./table.ts";
import { TRIGGER_APIS, type TriggerApi } from "./model/fault-target.ts";

const count = z.int32().min(0);
const name = z.string().min(1);
// The keys of an object literal are the ones that its type lists.
const api = oneOf("API", Object.keys(TRIGGER_APIS) as readonly TriggerApi[]);
const SELECTORS =
  'a node id, "controller", "leader:TOPIC/PARTITION", "coordinator:GROUP" or "transaction-coordinator:ID"';
const node = z.union([z.literal("receiver"), selector], `must be "receiver", ${SELECTORS}`);
const nodes = z
  .array(
    z.union(
      [z.enum(["receiver", "followers"]), selector],
      `must be "receiver", "followers", "all", ${SELECTORS}`,
    ),
  )
  .min(1);

/** Returns the schema of a fault on the cluster as a plan states it, where it can refer to the trigger's request. */
function plannedSchemaOf(kind: ClusterFaultKind): z.ZodObject & z.ZodType<PlannedFault> {
  const shape: Record<string, z.ZodType> = { ...CLUSTER_FAULTS[kind].schema };
  const ofNodes = {
    node,
    nodes,
    groups: z.array(nodes).min(2),
    ...("from" in shape && { from: node, to: node }),
  };
  for (const [key, schema] of Object.entries(ofNodes)) if (key in shape) shape[key] = schema;
  const properties = "aimAt" in CLUSTER_FAULTS[kind] ? z.object(shape).partial().shape : shape;
  // The table's schemas have the types of ClusterFault, which the compiler cannot follow through the loop.
  return input({ kind: z.literal(kind), ...properties }) as unknown as z.ZodObject &
    z.ZodType<PlannedFault>;
}

const senderFaultKinds = [...kindsOf(EXPIRY_FAULTS), ...kindsOf(APPLICATION_FAULTS)];
const fault = variants(
  "kind",
  [...new Set([...kindsOf(CLUSTER_FAULTS), ...ACTION_NAMES]), ...senderFaultKinds],
  [
    input({ kind: z.enum(senderFaultKinds) }),
    ...kindsOf(CLUSTER_FAULTS).map(plannedSchemaOf),
    ...actionVariants<RequestFault>(
      "kind",
      ACTION_NAMES.filter((action) => !(action in CLUSTER_FAULTS)),
    ),
  ],
).transform((planned) => {
  if (planned.kind !== "disk-fault") return planned;
  // Saved runs must open, so an operation that the fault cannot hit is left to the default.
  const { operation = [], ...onAnyOperation } = planned;
  return canHit(planned.fault.kind, [operation].flat()) ? planned : onAnyOperation;
});

const aim = { topic: name.optional(), group: name.optional(), timeoutMs: count.optional() };

const UNTIL =
  'must be "failover", "response", "disconnect", { "ms": N }, { "topics": [NAME], … } or a list of these';
const wait = z.union(
  [
    z.enum(["failover", "response", "disconnect"]),
    input({ ms: count }),
    input({
      topics: z.array(name).min(1),
      leader: count.optional(),
      isr: z.array(count).optional(),
      newRecords: count.optional(),
      timeoutMs: count.optional(),
    }),
  ],
  UNTIL,
);

/** The inputs of a backlog are in memory at once. */
const MAX_INPUT_COUNT = 1_000_000;

const scenarioStep: z.ZodType<ScenarioStep> = input({
  scenario: name.transform(reportedNameOf),
  durationMs: count.optional(),
  inputCount: z.int32().min(0).max(MAX_INPUT_COUNT).optional(),
  errorPath: z
    .array(
      z.union(
        [input({ topic: name }), input({ endpoint: name, operation: name })],
        'must be { "topic": NAME } or { "endpoint": NAME, "operation": NAME }',
      ),
    )
    .optional(),
  endpoint: name.optional(),
  operation: name.optional(),
  process: name.optional(),
  ...aim,
  seed: z.int().optional(),
  outageMs: count.optional(),
  pauseMs: count.optional(),
});

const faultStep: z.ZodType<FaultStep> = input({
  trigger: input({
    endpoint: z.literal("kafka").optional(),
    operation: api,
    ...aim,
    occurrence: z.int32().min(1).optional(),
    at: oneOf("moment", ["before", "after"]).optional(),
    during: oneOf("phase", ["recovery", "shutdown", "startup"]).optional(),
  }).optional(),
  fault,
  repeatMs: count.optional(),
  partial: z.boolean().optional(),
  until: z.union([wait, z.array(wait).min(1)], UNTIL).optional(),
  keep: z.boolean().optional(),
  pauseMs: count.optional(),
});

const dependencyStep: z.ZodType<DependencyStep> = input({
  trigger: input({
    endpoint: name,
    operation: name.optional(),
    occurrence: z.int32().min(1).optional(),
    timeoutMs: count.optional(),
  }),
  // The compiler cannot follow the loop.
  fault: variants(
    "kind",
    kindsOf(DEPENDENCY_FAULTS),
    Object.entries(DEPENDENCY_FAULTS).map(([kind, { schema }]) =>
      input({ kind: z.literal(kind), ...schema }),
    ) as unknown as [z.ZodObject & z.ZodType<DependencyStep["fault"]>],
  ),
  repeatMs: count.optional(),
  sameInput: z.boolean().optional(),
  pauseMs: count.optional(),
});

/** Either sign makes a step one on a dependency, so that the error names what the other lacks. */
const onDependency = z.union([
  z.object({ trigger: z.object({ endpoint: name.refine((each) => each !== "kafka") }) }),
  z.object({ fault: z.object({ kind: z.enum(kindsOf(DEPENDENCY_FAULTS)) }) }),
]);

function schemaOfStep(step: object): z.ZodType<PlanStep> {
  if ("scenario" in step) return scenarioStep;
  return onDependency.safeParse(step).success ? dependencyStep : faultStep;
}

/**
 * Validates a plan. Throws ClusterError with the code INVALID_ARGUMENT, and a message that starts with
 * `subject`, such as the name of the file.
 */
export function parsePlan(subject: string, value: unknown): Plan {
  const { version } = parse(subject, z.looseObject({ version: z.int().min(1) }), value);
  if (version > PLAN_VERSION) {
    throw new ClusterError(
      "INVALID_ARGUMENT",
      `${subject}: the plan has version ${version}, but this Holdfast reads only version ${PLAN_VERSION}. Upgrade Holdfast.`,
    );
  }
  const plan = parse(
    subject,
    input({ version: z.int(), steps: z.array(z.looseObject({})), catchUp: z.boolean().optional() }),
    value,
  );
  const subjectOf = (index: number): string => `${subject}: step ${index + 1}`;
  const steps = mapAll(plan.steps, (step, at) => parse(subjectOf(at), schemaOfStep(step), step));
  mapAll(steps, (_step, index) => {
    const problem = problemOf(steps, index);
    if (problem !== null)
      throw new ClusterError("INVALID_ARGUMENT", `${subjectOf(index)}: ${problem}`);
  });
  const { catchUp } = plan;
  return { version: PLAN_VERSION, steps, ...(catchUp === undefined ? {} : { catchUp }) };
}
