// One scenario for each outcome that a dependency, or the network before it, can give to the application's calls.
// The policies follow Rainmaker (Chen et al., NSDI 2023).
import type { DependencyProtocol } from "../dependency.ts";
import {
  dependencyCapabilitiesFor,
  type DependencyFault,
  type DependencyStep,
  type HangFault,
} from "../plan.ts";
import type { DependencyScenario } from "../selection.ts";
import { forServices, isKillable, REGISTRY_FAULT_MS } from "../steps.ts";
import type { Situation } from "../types.ts";

/**
 * How long a lasting fault is in force. It exhausts the usual bounded retries, such as ten at once or three with a
 * second between them, and ends long before a consumer's `max.poll.interval.ms`.
 */
const LASTING_MS = 5_000;
/** Beyond the common timeouts of 5 and 10 seconds, and well within the 30 seconds that a process has after SIGTERM. */
const HANG_MS = 12_000;
const SLOW_MS = 1_000;
/** The typical time until an application works again, perhaps after a restart. */
const RECOVERY_MS = 2_000;

type Faults = Partial<Record<DependencyProtocol, DependencyFault>>;

const RESET = { kind: "dependency-reset" } as const;
const DOWN = { kind: "dependency-down", ms: LASTING_MS } as const;

const TABLE: Readonly<Record<string, DependencyScenario>> = {
  ...inEachExtent("dependency-error", "fails with 503, a deadlock (40P01) or a reset", {
    tcp: RESET,
    http: { kind: "dependency-error", error: "503" },
    postgresql: { kind: "dependency-error", error: "40P01" },
  }),
  "dependency-lost-response": scenarioOf(
    "A call, or else the COMMIT of its transaction, takes effect, and its response is lost.",
    anyProtocol({ kind: "dependency-lost-response" }),
  ),
  "dependency-down": scenarioOf(
    "The dependency is down for five seconds. PostgreSQL announces its shutdown with 57P01.",
    { ...anyProtocol(DOWN), postgresql: { ...DOWN, error: "57P01" } },
  ),
  // For TCP, this is dependency-error-once.
  "dependency-reset": scenarioOf("The connection is reset during a call, which has no effect.", {
    http: RESET,
    postgresql: RESET,
  }),
  "dependency-slow": scenarioOf(
    "For five seconds, each response takes a second.",
    anyProtocol({ kind: "dependency-slow", ms: SLOW_MS }),
    { repeatMs: LASTING_MS },
  ),
  "dependency-hang": hang("while the others proceed"),
  "dependency-hang-eviction": hang("and its sender is evicted from its group", "expire-member"),
  "dependency-hang-rebalance": hang("and its sender's group rebalances", "rebalance"),
  "dependency-hang-restart": hang("and its sender gets SIGTERM", "application-restart"),
  ...inEachExtent("http-429", "gets 429 with Retry-After", {
    http: { kind: "dependency-error", error: "429" },
  }),
  ...inEachExtent("http-500", "takes effect, and gets 500", {
    http: { kind: "dependency-error-after-effect", error: "500" },
  }),
  ...inEachExtent("http-504", "takes effect, and gets 504", {
    http: { kind: "dependency-error-after-effect", error: "504" },
  }),
};

/**
 * The outcomes that expose the most: a retry that gives up, one that repeats too little, a repeated effect, and a pool
 * that does not reconnect.
 */
const DEFAULTS = [
  "dependency-error",
  "dependency-error-once",
  "dependency-lost-response",
  "dependency-down",
];

/** The scenarios on dependencies. docs/testing/scenarios.md says what each exposes. */
export const DEPENDENCY_SCENARIOS = new Map<string, DependencyScenario>([
  ...Object.entries(TABLE).map(
    ([name, scenario]) => [name, { ...scenario, isDefault: DEFAULTS.includes(name) }] as const,
  ),
  [
    "schema-registry-error",
    {
      ...onSchemaRegistry("answers 503", { kind: "dependency-error", error: "503" }),
      isDefault: isKillable,
    },
  ],
  ["schema-registry-down", onSchemaRegistry("is down", { ...DOWN, ms: REGISTRY_FAULT_MS })],
]);

function onSchemaRegistry(predicate: string, fault: DependencyFault): DependencyScenario {
  return {
    description: `An instance is restarted, and the schema registry ${predicate} for eight seconds from its first call.`,
    estimatedMs: REGISTRY_FAULT_MS + 2 * RECOVERY_MS,
    apis: [],
    needs: ["application"],
    stage: "restarting",
    // It is correct to exit, which loses the input that cannot be delivered again.
    isExplored: isKillable,
    appliesTo: forServices,
    outcomes: { http: { fault } },
    isForSchemaRegistry: true,
  };
}

/** Defines an outcome for some seconds, for one call, and for the calls with one id. */
function inEachExtent(name: string, predicate: string, faults: Faults) {
  return {
    [name]: scenarioOf(`For five seconds, each call ${predicate}.`, faults, {
      repeatMs: LASTING_MS,
    }),
    [`${name}-once`]: scenarioOf(`One call ${predicate}.`, faults),
    [`${name}-one-id`]: scenarioOf(
      `For five seconds, each call with one id ${predicate}.`,
      faults,
      { repeatMs: LASTING_MS, sameInput: true },
    ),
  };
}

function hang(clause: string, meanwhile?: HangFault["meanwhile"]): DependencyScenario {
  const fault = { kind: "dependency-hang", ms: HANG_MS, ...(meanwhile && { meanwhile }) } as const;
  const applies = ({ isService, hasTopicFeed }: Situation): boolean =>
    meanwhile === undefined || (meanwhile === "application-restart" ? isService : hasTopicFeed);
  return {
    ...scenarioOf(`One call hangs for twelve seconds, ${clause}.`, anyProtocol(fault)),
    stage: meanwhile === undefined ? "ordinary" : "restarting",
    appliesTo: (situation) => situation.hasDependencies && applies(situation),
  };
}

function scenarioOf(
  description: string,
  faults: Faults,
  extent: Pick<DependencyStep, "repeatMs" | "sameInput"> = {},
): DependencyScenario {
  const all = Object.values(faults);
  const durationsMs = all.map((fault) => ("ms" in fault ? fault.ms : 0));
  return {
    description,
    estimatedMs: Math.max(extent.repeatMs ?? 0, ...durationsMs) + RECOVERY_MS,
    apis: [],
    needs: [...new Set(all.flatMap(dependencyCapabilitiesFor))],
    appliesTo: ({ hasDependencies }) => hasDependencies,
    outcomes: Object.fromEntries(
      Object.entries(faults).map(([protocol, fault]) => [protocol, { fault, ...extent }]),
    ),
  };
}

function anyProtocol(fault: DependencyFault): Faults {
  return { tcp: fault, http: fault, postgresql: fault };
}
