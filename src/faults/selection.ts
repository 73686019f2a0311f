// Selects the scenarios that apply to an application, and aims them at its traffic.
import { ClusterError } from "../client/errors.ts";
import { BROKER_SET } from "./broker-set.ts";
import { COMBINATIONS, obstacleTo } from "./combinations/table.ts";
import type { Combination } from "./combinations/types.ts";
import { SCHEMA_REGISTRY } from "./model/dependency.ts";
import {
  type DependencyFault,
  isFaultStep,
  type PlanStep,
  type ScenarioStep,
} from "./model/plan.ts";
import { DEFAULT_OUTAGE_MS } from "./play.ts";
import type { CallSummary, Interval, OperationSummary } from "./model/traffic-summary.ts";
import type { Scenario, Situation, TopicFilter } from "./model/types.ts";

type IsMember = (scenario: AnyScenario, situation: Situation, name: string) => boolean;

/** The names of sets of scenarios, which `--faults` accepts besides those of the scenarios. */
export const SCENARIO_SETS: ReadonlyMap<string, IsMember> = new Map<string, IsMember>([
  ["quick", isQuickIn],
  ["brokers", (_scenario, _situation, name) => BROKER_SET.some((each) => each === name)],
  ["default", isDefaultIn],
  ["all", () => true],
  ["none", () => false],
]);

/** The stages of a run, in their order. `Scenario.stage` defines them. */
export const STAGES = ["restarting", "ordinary", "irreversible"] as const;

/** The faults of a plan that deliver uncommitted input again. */
const RESTARTING_FAULTS: ReadonlySet<string> = new Set([
  "application-crash",
  "application-restart",
  "application-freeze",
  "expire-member",
  "rebalance",
]);

/** The steps with which a service's stage begins: those that expose the most mistakes in a second. */
const DEFAULT_ORDER: readonly string[] = [
  "application-crash",
  "retrying/sigterm",
  "dependency-error",
  "dependency-flaky",
  "dependency-lost-response",
  "http-401",
  "write-rejection",
  "application-crash-before-commit",
  "commit-in-rebalance",
  "group-events",
  "partition-return",
  "revocation",
  "application-restart",
  "record-too-large",
  "aborted-transaction",
  "starting/slow-metadata",
  "schema-registry-error",
  "application-freeze",
  "application-scale",
  "backlog",
];

const DEFAULT_SCENARIO_MS = 5_000;
/** The shortest wait for a request. Clients commit offsets automatically every 5 seconds. */
const MIN_REQUEST_TIMEOUT_MS = 12_000;
/** The HTTP methods and SQL statements that store nothing by themselves. `OTHER` is a driver's ping or `DEALLOCATE`, as a rule. */
const NON_WRITES =
  /^(GET|HEAD|OPTIONS|SELECT|SHOW|SET|BEGIN|START|COMMIT|ROLLBACK|SAVEPOINT|RELEASE|FETCH|LOCK|OTHER)$/;

export type AnyScenario = Scenario | Combination;

/** Scenarios by name. */
export type Scenarios = ReadonlyMap<string, AnyScenario>;

/** A summary of the application's requests so far. */
export interface TrafficView {
  /** Returns null if the application has sent no request of these APIs. */
  intervalOf(apis: readonly string[]): Interval | null;
  /** The application's writers with acks=all and those without, if it has such. A filter limits their topics. */
  writers(filter?: TopicFilter): readonly Writer[];
  readonly writtenTopics: ReadonlySet<string>;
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

/** The part of the application's traffic at which one step of a scenario aims. */
export interface Aim extends Pick<ScenarioStep, "topic" | "endpoint" | "operation" | "process"> {
  /** Tells it from the scenario's other aims, such as " at DATABASE_URL". Empty for any request. */
  readonly label: string;
}

/** A scenario that a run is to play. */
export interface Selected {
  readonly name: string;
  /** Whether the user has named it. One of a set is planned only if the application sends its requests. */
  readonly isNamed: boolean;
  /** If present, the scenario is planned only for writes to the topics that pass it. */
  readonly topicFilter?: TopicFilter;
  /** Whether a fault on calls gets only one step for each dependency, and none for each SQL keyword or HTTP method. */
  readonly isOncePerDependency?: boolean;
  /** Whether it is planned only once a commit has been ahead of its output. */
  readonly awaitsEarlyCommit?: boolean;
}

/** Whether `--faults default` includes a scenario. */
export function isDefaultIn({ isDefault = false }: AnyScenario, situation: Situation): boolean {
  return typeof isDefault === "boolean" ? isDefault : isDefault(situation);
}

function isQuickIn(scenario: AnyScenario, situation: Situation): boolean {
  return (scenario.isQuick ?? needsEarlyCommit(scenario)) && isDefaultIn(scenario, situation);
}

function needsEarlyCommit(scenario: AnyScenario | undefined): boolean {
  return (
    scenario !== undefined && !("state" in scenario) && scenario.isQuickAfterEarlyCommit === true
  );
}

/** Whether the names in `--faults` have the set `quick`, and no larger set. */
export function isQuickRun(names: readonly string[]): boolean {
  return names.includes("quick") && !names.includes("default") && !names.includes("all");
}

/** Returns the typical duration of a scenario, or of a step that is none, in milliseconds. */
export function estimatedMsOf(
  scenario: AnyScenario | undefined,
  outageMs = DEFAULT_OUTAGE_MS,
): number {
  const { estimatedMs = DEFAULT_SCENARIO_MS } = scenario ?? {};
  return typeof estimatedMs === "number" ? estimatedMs : estimatedMs(outageMs);
}

export function stageOfStep(step: PlanStep, scenarios: Scenarios): (typeof STAGES)[number] {
  if ("scenario" in step) return scenarios.get(step.scenario)?.stage ?? "ordinary";
  return RESTARTING_FAULTS.has(step.fault.kind) ? "restarting" : "ordinary";
}

/** Whether a step restarts the application, rebalances its group, or gives it a reason to exit. */
export function mayRedeliver(step: PlanStep, scenarios: Scenarios): boolean {
  const isFatal = "scenario" in step && scenarios.get(step.scenario)?.isFatal === true;
  return isFatal || stageOfStep(step, scenarios) === "restarting";
}

/** Returns a number from -1 to 0, which is lower for a scenario that a service gets earlier, and 0 for all that come late. */
export function priorityOf(name: string): number {
  const index = DEFAULT_ORDER.indexOf(name);
  return index === -1 ? 0 : index / DEFAULT_ORDER.length - 1;
}

/** Returns how long to wait for the application's next request of these APIs, in whole milliseconds. */
export function requestTimeoutOf(traffic: TrafficView, apis: readonly string[]): number {
  return timeoutOf(traffic.intervalOf(apis));
}

/** Returns how long to wait for the next of some requests or calls, in whole milliseconds. */
export function timeoutOf(interval: Interval | null): number {
  return Math.ceil(Math.max(MIN_REQUEST_TIMEOUT_MS, 2 * (interval?.maxGapMs ?? 0)));
}

/** Expands the names of sets, and drops repetitions and the names in `leftOut`. Throws INVALID_ARGUMENT for an unknown name. */
export function selectScenarios(
  names: readonly string[],
  scenarios: Scenarios,
  situation: Situation,
  leftOut: readonly string[] = [],
): Selected[] {
  const stageOf = (name: string): number =>
    STAGES.indexOf(scenarios.get(name)?.stage ?? "ordinary");
  const selected = names.flatMap((name) => {
    const isMember = SCENARIO_SETS.get(name);
    if (isMember !== undefined) {
      const members = [...scenarios].flatMap(([each, scenario]) =>
        isMember(scenario, situation, each) && scenario.appliesTo?.(situation) !== false
          ? each
          : [],
      );
      return situation.isService
        ? members.sort((a, b) => stageOf(a) - stageOf(b) || priorityOf(a) - priorityOf(b))
        : members;
    }
    if (scenarios.has(name)) return name;
    throw unknownScenario(name, "--faults", scenarios, [...SCENARIO_SETS.keys()]);
  });
  const forTopics = [...scenarios].flatMap(([name, { isDefaultForTopic: topicFilter }]) =>
    topicFilter !== undefined && names.includes("default") && !selected.includes(name)
      ? { name, isNamed: false, topicFilter }
      : [],
  );
  const distinct = Array.from(new Set(selected), (name) => {
    const isNamed = names.includes(name);
    const isQuick = !isNamed && isQuickRun(names);
    const awaitsEarlyCommit = isQuick && needsEarlyCommit(scenarios.get(name));
    return {
      name,
      isNamed,
      isOncePerDependency: isQuick,
      ...(awaitsEarlyCommit && { awaitsEarlyCommit }),
    };
  });
  return [...distinct, ...forTopics].filter(({ name }) => !leftOut.includes(name));
}

/** Returns the error for a name that is no scenario. `origin` is such as "--skip", and `others` are further choices there. */
export function unknownScenario(
  name: string,
  origin: string,
  scenarios: Scenarios,
  others: readonly string[] = [],
): ClusterError {
  const named = [...scenarios.keys()].filter(
    (each) => !COMBINATIONS.has(each) || !each.includes("/"),
  );
  return new ClusterError(
    "INVALID_ARGUMENT",
    obstacleTo(name) ??
      `Unknown scenario "${name}" in ${origin}. The choices are STATE/FAULT, such as retrying/sigterm, and ${[...others, ...named].join(", ")}.`,
  );
}

/** Returns the aims of a scenario, each of which gets a step. It has none if the application sends nothing that it could hit. */
export function aimsOf(
  { name, topicFilter, isOncePerDependency }: Omit<Selected, "isNamed">,
  scenario: AnyScenario,
  traffic: TrafficView,
  { sinkTopics }: Situation,
): Aim[] {
  if ("state" in scenario && scenario.fault.outcomes !== undefined)
    return callsFor(scenario, traffic).filter(
      ({ operation }) => operation === undefined || isOncePerDependency !== true,
    );
  if (traffic.intervalOf(scenario.apis) === null) return [];
  if (!("state" in scenario)) return writersFor(scenario, traffic, topicFilter);
  const { state, fault } = scenario;
  const topics = sinkTopics
    .filter((topic) => traffic.writtenTopics.has(topic))
    .map((topic) => ({ label: ` to ${topic}`, topic }));
  if (fault.subject === "output") return topics.length > 0 ? topics : writersFor(scenario, traffic);
  return state.isPerOutput ? outputsFor(name, scenario, traffic, topics) : [ANY_REQUEST];
}

/** Returns the aims of a state that holds or fails an output: the sinks among `topics`, and the dependencies. */
function outputsFor(
  name: string,
  { state, fault }: Combination,
  traffic: TrafficView,
  topics: readonly Aim[],
): Aim[] {
  const outputs = [...topics, ...dependenciesFor(traffic, { hasOtherOutput: topics.length > 0 })];
  // Aimed at a request, a crash would hit only one of several programs.
  const programs =
    name === "application-crash" && traffic.programs.size > 1 ? traffic.programs : [];
  return [
    ...(outputs.length > 0 || state.failsOutput ? outputs : [ANY_REQUEST]),
    ...(fault.subject === "nothing" && !state.failsOutput ? writesBeforeCommit(traffic) : []),
    ...Array.from(programs, (process) => ({ label: ` of ${process}`, process })),
  ];
}

const ANY_REQUEST: Aim = { label: "" };

/** A scenario for writes has an aim for each writer, so that a careful one cannot hide a careless one. */
function writersFor(scenario: AnyScenario, traffic: TrafficView, topicFilter?: TopicFilter): Aim[] {
  const isPerWriter = isForWrites(scenario) && !scenario.needs.includes("application");
  const writers = topicFilter !== undefined || isPerWriter ? traffic.writers(topicFilter) : [];
  if (topicFilter === undefined && writers.length === 0) return [ANY_REQUEST];
  // The label has no topic, because a writer's busiest topic may change during the run.
  return writers.map(({ isAcksAll, topic }) => ({
    label: ` ${isAcksAll ? "with" : "without"} acks=all`,
    topic,
  }));
}

/** Returns the dependencies whose calls carry ids. If no output is known that way, any that is called during work may be one. */
function dependenciesFor(
  traffic: TrafficView,
  { hasOtherOutput }: { hasOtherOutput: boolean },
): Aim[] {
  const all = [...traffic.calls.values()].filter(({ name }) => name !== SCHEMA_REGISTRY);
  const withIds = all.filter(({ operations }) => operations.some((each) => each.carriesInput));
  const outputs =
    hasOtherOutput || withIds.length > 0
      ? withIds
      : all.filter(({ operations }) => operations.length > 0);
  return outputs.map(({ name }) => ({ label: ` at ${name}`, endpoint: name }));
}

/** A held COMMIT takes effect even if its sender stops waiting. The write before it does not, so that gets a hold too. */
function writesBeforeCommit({ calls }: TrafficView): Aim[] {
  return [...calls.values()].flatMap(({ name: endpoint, operations }) => {
    const names = operations.flatMap(({ name, carriesInput }) => (carriesInput ? name : []));
    const operation = names.includes("COMMIT") ? names.find(isWrite) : undefined;
    return operation ? { label: ` at ${endpoint} on ${operation}`, endpoint, operation } : [];
  });
}

/** Whether a scenario aims only at Produce requests. */
export function isForWrites({ apis }: AnyScenario): boolean {
  return apis.join() === "Produce";
}

/** Whether an HTTP method or the first keyword of an SQL statement stores something by itself. */
export function isWrite(operation: string): boolean {
  return !NON_WRITES.test(operation);
}

/** Returns how often the requests or the calls come at which a step aims. */
export function intervalOf(
  { endpoint, operation }: Omit<Aim, "label">,
  { apis }: AnyScenario,
  traffic: TrafficView,
): Interval | null {
  if (endpoint === undefined) return traffic.intervalOf(apis);
  const calls = traffic.calls.get(endpoint);
  return (calls?.operations.find(({ name }) => name === operation) ?? calls)?.interval ?? null;
}

/**
 * Returns the aims of a fault on dependencies: each one that has had a call, in a protocol for which it has an
 * outcome. A step for a dependency hits only one operation, so each other recurring write may get an aim of its own: the
 * application may handle the failure of one write and ignore that of another.
 */
function callsFor(combination: Combination, traffic: TrafficView): Aim[] {
  const { outcomes, isPerOperation } = combination.fault;
  return [...traffic.calls.values()].flatMap(({ name: endpoint, protocol, operations }) => {
    const fault = outcomes?.[protocol];
    const isRegistry = endpoint === SCHEMA_REGISTRY;
    if (fault === undefined || isRegistry !== isForSchemaRegistry(combination)) return [];
    const isSteady = combination.stage === "ordinary" && combination.isOnInput !== true;
    const writes = isPerOperation && isSteady ? otherWritesOf(operations, fault) : [];
    return [
      { label: ` at ${endpoint}`, endpoint },
      ...writes.map(({ name }) => ({
        label: ` at ${endpoint} on ${name}`,
        endpoint,
        operation: name,
      })),
    ];
  });
}

/** Returns the recurring writes that a step without an operation may not hit, because another operation ranks at least as high. */
function otherWritesOf(
  operations: readonly OperationSummary[],
  fault: DependencyFault,
): OperationSummary[] {
  return operations.filter(
    (each) =>
      each.interval.isSteady &&
      isWrite(each.name) &&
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
  return (carriesInput ? 4 : 0) + (isDecisive ? 2 : 0) + (isWrite(name) ? 1 : 0);
}

export function isForSchemaRegistry(scenario: AnyScenario | undefined): boolean {
  return scenario !== undefined && "state" in scenario && scenario.isForSchemaRegistry === true;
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
  if ("state" in scenario && (scenario.fault.outcomes ?? endpoint) !== undefined)
    return endpointProblemOf(name, endpoint, aims);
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
