// Selects the scenarios that apply to an application, and aims them at its traffic.
import { ClusterError } from "../../client/errors.ts";
import { type DependencyProtocol, SCHEMA_REGISTRY } from "./dependency.ts";
import {
  type DependencyFault,
  type DependencyStep,
  isFaultStep,
  type PlanStep,
  type ScenarioStep,
} from "./plan.ts";
import type { CallSummary, Interval, OperationSummary } from "./traffic-summary.ts";
import type { Scenario, Situation, TopicFilter } from "./types.ts";

/** The names of sets of scenarios, which `--faults` accepts besides those of the scenarios. */
export const SCENARIO_SETS: ReadonlyMap<
  string,
  (scenario: AnyScenario, situation: Situation) => boolean
> = new Map([
  ["default", isDefaultIn],
  ["all", () => true],
  ["none", () => false],
]);

/** The stages of a run, in their order. `Scenario.stage` defines them. */
export const STAGES = ["restarting", "ordinary", "irreversible"] as const;

/** The scenarios with which their stage begins: those that expose the most mistakes in a second (docs/reference/scenario-matrix.md). */
const FIRST_FOR_SERVICES: readonly string[] = [
  "application-crash",
  "dependency-error",
  "dependency-error-once",
  "dependency-down",
  "dependency-lost-response",
  "application-crash-before-commit",
  "revocation",
  "application-restart",
  "record-too-large",
  "aborted-transaction",
  "schema-registry-error",
  "application-freeze",
  "application-scale",
  "backlog",
];

/** The shortest wait for a request. Clients commit offsets automatically every 5 seconds. */
const MIN_REQUEST_TIMEOUT_MS = 12_000;
/** The HTTP methods and SQL statements that store nothing by themselves. */
const NON_WRITES =
  /^(GET|HEAD|OPTIONS|SELECT|SHOW|SET|BEGIN|START|COMMIT|ROLLBACK|SAVEPOINT|RELEASE|FETCH|LOCK)$/;

/** A scenario that is played for each dependency whose protocol has an outcome in it. It holds no Kafka request. */
export interface DependencyScenario extends Omit<Scenario, "play"> {
  readonly outcomes: Partial<
    Record<DependencyProtocol, Omit<DependencyStep, "trigger" | "pauseMs">>
  >;
  /** Whether it is played for the schema registry, which the other scenarios leave alone. */
  readonly isForSchemaRegistry?: true;
}

export type AnyScenario = Scenario | DependencyScenario;

/** Scenarios by name. */
export type Scenarios = ReadonlyMap<string, AnyScenario>;

/** A summary of the application's requests so far. */
export interface TrafficView {
  /** Returns null if the application has sent no request of these APIs. */
  intervalOf(apis: readonly string[]): Interval | null;
  /** The application's writers with acks=all and those without, if it has such. A filter limits their topics. */
  writers(filter?: TopicFilter): readonly Writer[];
  /** The calls to each dependency that has had any, by its name. */
  readonly calls: ReadonlyMap<string, CallSummary>;
  /** The names of the application's programs, without drivers and finished jobs. */
  readonly programs: ReadonlySet<string>;
}

/** A class of writes, and the topic that gets the most of them. */
export interface Writer {
  readonly isAcksAll: boolean;
  readonly topic: string;
}

/** The calls at which a scenario aims: those to a dependency, or those with one operation among them. */
export interface CallAim {
  readonly endpoint: string;
  readonly operation?: string;
  readonly interval: Interval;
}

/** A scenario that a run is to play. */
export interface Selected {
  readonly name: string;
  /** Whether the user has named it. One of a set is planned only if the application sends its requests. */
  readonly isNamed: boolean;
  /** If present, the scenario is planned only for writes to the topics that pass it. */
  readonly topicFilter?: TopicFilter;
}

/** Whether `--faults default` includes a scenario. */
export function isDefaultIn({ isDefault = false }: AnyScenario, situation: Situation): boolean {
  return typeof isDefault === "boolean" ? isDefault : isDefault(situation);
}

/** Returns a number from -1 to 0, which is lower for a scenario that a service gets earlier, and 0 for all that come late. */
export function priorityOf(name: string): number {
  const index = FIRST_FOR_SERVICES.indexOf(name);
  return index === -1 ? 0 : index / FIRST_FOR_SERVICES.length - 1;
}

/** Returns how long to wait for the application's next request of these APIs, in whole milliseconds. */
export function requestTimeoutOf(traffic: TrafficView, apis: readonly string[]): number {
  return timeoutOf(traffic.intervalOf(apis));
}

/** Returns how long to wait for the next of some requests or calls, in whole milliseconds. */
export function timeoutOf(interval: Interval | null): number {
  return Math.ceil(Math.max(MIN_REQUEST_TIMEOUT_MS, 2 * (interval?.maxGapMs ?? 0)));
}

/** Expands the names of sets, and drops repetitions. Throws INVALID_ARGUMENT for an unknown name. */
export function selectScenarios(
  names: readonly string[],
  scenarios: Scenarios,
  situation: Situation,
): Selected[] {
  const stageOf = (name: string): number =>
    STAGES.indexOf(scenarios.get(name)?.stage ?? "ordinary");
  const selected = names.flatMap((name) => {
    const isMember = SCENARIO_SETS.get(name);
    if (isMember !== undefined) {
      const members = [...scenarios].flatMap(([each, scenario]) =>
        isMember(scenario, situation) && scenario.appliesTo?.(situation) !== false ? each : [],
      );
      return situation.isService
        ? members.sort((a, b) => stageOf(a) - stageOf(b) || priorityOf(a) - priorityOf(b))
        : members;
    }
    if (scenarios.has(name)) return name;
    const choices = [...SCENARIO_SETS.keys(), ...scenarios.keys()].join(", ");
    throw new ClusterError(
      "INVALID_ARGUMENT",
      `Unknown scenario "${name}". The choices are ${choices}.`,
    );
  });
  const forTopics = [...scenarios].flatMap(([name, { isDefaultForTopic: topicFilter }]) =>
    topicFilter !== undefined && names.includes("default") && !selected.includes(name)
      ? { name, isNamed: false, topicFilter }
      : [],
  );
  return [
    ...Array.from(new Set(selected), (name) => ({ name, isNamed: names.includes(name) })),
    ...forTopics,
  ];
}

/**
 * Returns the aims of a scenario, of which null is any request. A scenario for writes has one for each writer, so that a
 * careful one cannot hide a careless one. It has none if the application sends no request of its APIs.
 */
export function writersFor(
  scenario: AnyScenario,
  traffic: TrafficView,
  topicFilter?: TopicFilter,
): readonly (Writer | null)[] {
  if (traffic.intervalOf(scenario.apis) === null) return [];
  if (topicFilter !== undefined) return traffic.writers(topicFilter);
  const isPerWriter = isForWrites(scenario) && !scenario.needs.includes("application");
  const writers = isPerWriter ? traffic.writers() : [];
  return writers.length === 0 ? [null] : writers;
}

/** Returns the programs for which a scenario is played once more. Aimed at a request, a crash would hit only one of them. */
export function programsFor(scenario: string, { programs }: TrafficView): string[] {
  return scenario === "application-crash" && programs.size > 1 ? [...programs] : [];
}

/** Whether a scenario aims only at Produce requests. */
export function isForWrites({ apis }: AnyScenario): boolean {
  return apis.join() === "Produce";
}

/**
 * Returns the aims of a scenario on dependencies: each one that has had a call, in a protocol for which it has an
 * outcome. A step for a dependency hits only one operation, so each other recurring write gets an aim of its own: the
 * application may handle the failure of one write and ignore that of another.
 */
export function callsFor(scenario: AnyScenario, traffic: TrafficView): CallAim[] {
  if (!("outcomes" in scenario)) return [];
  return [...traffic.calls.values()].flatMap(
    ({ name: endpoint, protocol, interval, operations }) => {
      const fault = scenario.outcomes[protocol]?.fault;
      const isRegistry = endpoint === SCHEMA_REGISTRY;
      if (fault === undefined || isRegistry !== isForSchemaRegistry(scenario)) return [];
      const writes = isRegistry ? [] : otherWritesOf(operations, fault);
      return [
        { endpoint, interval },
        ...writes.map((write) => ({ endpoint, operation: write.name, interval: write.interval })),
      ];
    },
  );
}

/** Returns the recurring writes that a step without an operation may not hit, because another operation ranks at least as high. */
function otherWritesOf(
  operations: readonly OperationSummary[],
  fault: DependencyFault,
): OperationSummary[] {
  return operations.filter(
    (each) =>
      each.interval.isSteady &&
      !NON_WRITES.test(each.name) &&
      operations.some((other) => other !== each && rankOf(other, fault) >= rankOf(each, fault)),
  );
}

/** Returns a number that is higher for the calls that do the application's work: those with ids and, among these, the writes. */
export function rankOf(
  { name, carriesInput }: OperationSummary,
  { kind }: DependencyFault,
): number {
  // Inside a transaction, only COMMIT has an effect that outlasts its connection.
  const isDecisive = name === "COMMIT" && kind === "dependency-lost-response";
  return (carriesInput ? 4 : 0) + (isDecisive ? 2 : 0) + (NON_WRITES.test(name) ? 0 : 1);
}

export function isForSchemaRegistry(scenario: AnyScenario | undefined): boolean {
  return scenario !== undefined && "isForSchemaRegistry" in scenario;
}

/** The parts of a run at which a step can aim. */
export interface Aims {
  readonly scenarios: Scenarios;
  readonly situation: Situation;
  readonly dependencies: readonly { readonly name: string }[];
  /** The names of the application's processes and Compose services, without drivers. */
  readonly programs: readonly string[];
}

/** Throws INVALID_ARGUMENT if a step is for a process, a feed or a dependency that the run does not have. */
export function checkAims(steps: readonly PlanStep[], aims: Aims): void {
  for (const step of steps) {
    if (isFaultStep(step)) continue;
    const problem =
      "scenario" in step
        ? scenarioProblemOf(step, aims)
        : endpointProblemOf(step.fault.kind, step.trigger.endpoint, aims);
    if (problem !== null) throw new ClusterError("INVALID_ARGUMENT", problem);
  }
}

function scenarioProblemOf(
  { scenario: name, process, endpoint }: ScenarioStep,
  aims: Aims,
): string | null {
  const { scenarios, situation, programs } = aims;
  if (process !== undefined && !programs.includes(process))
    return `Unknown process "${process}" in the plan. The processes that get faults are ${programs.join(", ")}.`;
  const scenario = scenarios.get(name);
  // The player rejects an unknown scenario.
  if (scenario === undefined || isForSchemaRegistry(scenario)) return null;
  if ("outcomes" in scenario) return endpointProblemOf(name, endpoint, aims);
  // `isOnInput` alone does not imply a feed: a user's scenario may supply its own input.
  const needsFeed = scenario.isOnInput === true && scenario.appliesTo?.(situation) === false;
  return needsFeed && !situation.hasFeed
    ? `${name} needs a feed, but the run has none. Add --feed.`
    : null;
}

function endpointProblemOf(
  fault: string,
  endpoint: string | undefined,
  { dependencies }: Aims,
): string | null {
  const names = dependencies.map(({ name }) => name);
  if (names.length === 0)
    return `${fault} needs a dependency, but the run has none. Add --dependency, or a server to the Compose file.`;
  return endpoint === undefined || names.includes(endpoint)
    ? null
    : `Unknown dependency "${endpoint}" in the plan. The dependencies are ${names.join(", ")}.`;
}
