// Every state with every fault that is possible in it, and the choice among them that a default run plays.
import { HOLD_MS } from "../steps/held-output.ts";
import { forServices, isFed, isKillable } from "../steps/steps.ts";
import type { Situation } from "../model/types.ts";
import { type FaultName, FAULTS, WORK } from "./faults.ts";
import { type StateName, STATES } from "./states.ts";
import type { Combination, Fault, State } from "./types.ts";

/**
 * The default duration of a step. It exhausts the usual bounded retries, such as ten at once or three with a second
 * between them, and ends long before a consumer's `max.poll.interval.ms`.
 */
const LASTING_MS = 5_000;
/** Beyond the common time limits of one and two seconds. */
const BRIEF_MS = 3_000;
/** Beyond the common time limits of 5 and 10 seconds. */
const LONG_MS = 12_000;
/** Confluent's clients retry a call to the schema registry for up to 7 seconds. */
const REGISTRY_MS = 8_000;
/** The typical time until an application works again. */
const RECOVERY_MS = 2_000;

/** The properties that set a combination apart from the others. With a `name`, reports show that instead of `STATE/FAULT`. */
type Choice = Partial<
  Pick<Combination, "isDefault" | "isQuick" | "durationMs" | "isForSchemaRegistry">
> & {
  readonly name?: string;
  readonly clause?: string;
};

/** The combinations that have exposed mistakes. `DEFAULT_ORDER` in selection.ts says which come first. */
const CHOICES: Partial<Record<`${StateName}/${FaultName}`, Choice>> = {
  "steady/freeze": { name: "application-freeze", isDefault: hasReplicas },
  "steady/handover": { name: "application-scale", isDefault: hasReplicas },
  "steady/write-error": { name: "write-outage", isDefault: writesOutput, durationMs: "outage" },
  "steady/write-rejection": {
    name: "write-rejection",
    isDefault: writesOutput,
    isQuick: true,
    durationMs: BRIEF_MS,
  },
  "steady/dependency-error": { name: "dependency-error", isDefault: true },
  "steady/dependency-flaky": {
    name: "dependency-flaky",
    isDefault: true,
    isQuick: true,
    durationMs: BRIEF_MS,
  },
  "steady/dependency-lost-response": {
    name: "dependency-lost-response",
    isDefault: true,
    isQuick: true,
    durationMs: 0,
  },
  "steady/dependency-down": { name: "dependency-down", isDefault: true, durationMs: "outage" },
  "steady/dependency-failover": { name: "dependency-failover", isDefault: true },
  "steady/dependency-read-only": { name: "dependency-read-only" },
  "steady/dependency-slow": { name: "dependency-slow" },
  "steady/http-401": { name: "http-401", isDefault: true, durationMs: BRIEF_MS },
  "steady/http-429": { name: "http-429", isDefault: true, durationMs: BRIEF_MS },
  "steady/http-500": { name: "http-500" },

  "waiting/kill": {
    name: "application-crash",
    isDefault: isKillable,
    isQuick: true,
    durationMs: HOLD_MS,
  },
  "waiting/sigterm": {
    name: "application-restart",
    isDefault: forServices,
    isQuick: true,
    durationMs: HOLD_MS,
  },
  "waiting/none": { isDefault: callsDependency, durationMs: LONG_MS },

  "retrying/sigterm": { isDefault: callsDependency, durationMs: BRIEF_MS },
  "retrying/kill": { isDefault: callsDependency, durationMs: BRIEF_MS },
  "retrying/rebalance": { isDefault: callsDependency },
  "retrying/eviction": { isDefault: (each) => callsDependency(each) && hasReplicas(each) },

  "starting/slow-metadata": { isDefault: isKillable, isQuick: true, durationMs: BRIEF_MS },
  "starting/dependency-down": { isDefault: isKillable },

  "stopping/write-error": { isDefault: (each) => isKillable(each) && each.sinkTopics.length > 0 },
  "stopping/dependency-error": { isDefault: isKillable },
  "stopping/commit-error": { isDefault: isKillable, durationMs: BRIEF_MS },

  "backlogged/none": { name: "backlog", isDefault: isFed, durationMs: 0 },
  "backlogged/sigterm": { isDefault: isKillable },

  "idle/sigterm": { isDefault: isKillable, durationMs: LONG_MS },
  "idle/leaders-move": { isDefault: ({ hasTopicFeed }) => hasTopicFeed, durationMs: 0 },
};

/** Clients cache their schemas, so only a process that has just started calls the registry. */
const ON_REGISTRY = { isForSchemaRegistry: true, durationMs: REGISTRY_MS } as const;

// The keys of an object literal are the ones that its type lists.
export const STATE_NAMES = Object.keys(STATES) as readonly StateName[];
export const FAULT_NAMES = Object.keys(FAULTS) as readonly FaultName[];

/** The possible combinations, by the name that reports show. */
export const COMBINATIONS: ReadonlyMap<string, Combination> = new Map([
  ...STATE_NAMES.flatMap((state) =>
    FAULT_NAMES.flatMap((fault): [string, Combination][] => {
      const name = `${state}/${fault}` as const;
      if (obstacleTo(name) !== null) return [];
      return [[reportedNameOf(name), combine(STATES[state], FAULTS[fault], CHOICES[name])]];
    }),
  ),
  [
    "schema-registry-error",
    combine(STATES.starting, FAULTS["dependency-error"], {
      ...ON_REGISTRY,
      clause: "each call to the schema registry gets 503",
      isDefault: isKillable,
    }),
  ],
  [
    "schema-registry-down",
    combine(STATES.starting, FAULTS["dependency-down"], {
      ...ON_REGISTRY,
      clause: "the schema registry is down",
    }),
  ],
]);

/** Returns the name that `STATE/FAULT` has in reports. Any other name is returned as it is. */
export function reportedNameOf(name: string): string {
  return new Map(Object.entries(CHOICES)).get(name)?.name ?? name;
}

/** Returns why `STATE/FAULT` is no step, as a sentence, or null if it is one or if the name has another form. */
export function obstacleTo(name: string): string | null {
  const [stateName = "", faultName] = name.split("/", 2);
  if (faultName === undefined) return null;
  const state = new Map<string, State>(Object.entries(STATES)).get(stateName);
  const fault = new Map<string, Fault>(Object.entries(FAULTS)).get(faultName);
  if (state === undefined)
    return `Unknown state "${stateName}" in "${name}". The states are ${STATE_NAMES.join(", ")}.`;
  if (fault === undefined)
    return `Unknown fault "${faultName}" in "${name}". The faults are ${FAULT_NAMES.join(", ")}.`;
  const reason = state.rulesOut[fault.subject];
  return reason === undefined
    ? null
    : `The fault ${faultName} is impossible in the state ${stateName}: ${reason}. Choose another state or fault.`;
}

/** Returns the names of a combination's state and fault. */
export function partsOf({ state, fault }: Combination): { state: StateName; fault: FaultName } {
  return {
    state: STATE_NAMES.find((name) => STATES[name] === state) ?? "steady",
    fault: FAULT_NAMES.find((name) => FAULTS[name] === fault) ?? "none",
  };
}

function combine(state: State, fault: Fault, choice: Choice = {}): Combination {
  const { isDefault, isForSchemaRegistry, durationMs = LASTING_MS, clause = fault.clause } = choice;
  const otherMs = state.estimatedMs + RECOVERY_MS;
  // A process that is killed, or that exits at a fault during its restart, loses the input that it has only in memory.
  const needsRedelivery = fault === FAULTS.kill || state.redelivers === true;
  return {
    state,
    fault,
    durationMs,
    isForSchemaRegistry,
    description: `${state.clause}, ${clause}.`,
    estimatedMs: durationMs === "outage" ? (ms) => ms + otherMs : durationMs + otherMs,
    apis: fault.subject === "metadata" ? WORK : fault.apis,
    needs: [...new Set([...state.needs, ...fault.needs])],
    stage: (state.redelivers ?? fault.redelivers) ? "restarting" : "ordinary",
    isFatal: fault.isFatal,
    isOnInput: state.isOnInput,
    isDefault,
    isQuick: choice.isQuick,
    isExplored: !needsRedelivery || isKillable,
    appliesTo: (situation) =>
      state.appliesTo?.(situation) !== false &&
      (isForSchemaRegistry === true || fault.appliesTo?.(situation) !== false),
  };
}

function hasReplicas({ instanceCount }: Situation): boolean {
  return instanceCount > 1;
}

/** Whether a service's output may be a topic. Writes beside another sink, as to a retry topic, fail on its error path. */
function writesOutput({ isService, sinkTopics, hasCheck }: Situation): boolean {
  return isService && (sinkTopics.length > 0 || hasCheck);
}

/** A Kafka client retries its writes by itself, so the application's own code retries only calls, as a rule. */
function callsDependency(situation: Situation): boolean {
  return isKillable(situation) && situation.hasDependencies;
}
