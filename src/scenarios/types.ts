/** The names of the scenarios. docs/guide/run.md describes each. */
export const SCENARIO_NAMES = [
  "lost-ack",
  "retriable-errors",
  "unreplicated-tail",
  "leader-crash",
  "power-loss-all",
  "isr-shrink-power-loss",
  "unclean-election",
  "zombie-leader",
  "full-disk",
  "slow-disk",
  "coordinator-failover",
  "rebalance-storm",
  "rolling-restart",
  "application-crash",
] as const;

/** A sequence of faults that is known to lose or duplicate records. */
export type ScenarioName = (typeof SCENARIO_NAMES)[number];

/** The target of a scenario, and how long it waits for that target. */
export interface ScenarioAim {
  /** Aim only at writes to this topic and fetches from it. Default: any topic. */
  readonly topic?: string | undefined;
  /** Aim only at the commits and heartbeats of this consumer group. Default: any group. */
  readonly group?: string | undefined;
  /** Chooses the details, such as how long the leader takes writes before it crashes. Default: 1. */
  readonly seed?: number | undefined;
  /** How long to wait for a request to aim at, in milliseconds. Default: 30,000. */
  readonly timeoutMs?: number | undefined;
}

/** The outcome of a scenario. The audit tells what it did to the application's records. */
export interface ScenarioResult {
  readonly name: ScenarioName;
  /** False if no request to aim at arrived in time. Nothing was injected then. */
  readonly metTraffic: boolean;
  /** The steps that ran, as sentences. */
  readonly steps: readonly string[];
}
