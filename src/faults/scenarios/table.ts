import { BROKER_SET } from "../broker-set.ts";
import type { Scenario } from "../model/types.ts";
import * as application from "./application.ts";
import * as brokers from "./brokers.ts";
import * as changes from "./changes.ts";
import * as errors from "./errors.ts";
import * as expiry from "./expiry.ts";
import * as groupEvents from "./group-events.ts";
import * as groups from "./groups.ts";
import * as inputFlow from "./input-flow.ts";
import * as irregular from "./irregular-input.ts";
import * as leaders from "./leaders.ts";
import * as outages from "./outages.ts";
import * as writes from "./writes.ts";

/**
 * The scenarios that are a sequence of their own, and not a state with a fault. A first round plays them in this order,
 * except for `DEFAULT_ORDER`.
 * docs/testing/scenarios.md says what each exposes.
 */
export const SCENARIOS = {
  "lost-ack": writes.LOST_ACK,
  "retriable-errors": writes.RETRIABLE_ERRORS,
  "leader-move": leaders.LEADER_MOVE,
  "unreplicated-tail": brokers.UNREPLICATED_TAIL,
  "power-loss-all": brokers.POWER_LOSS_ALL,
  "leader-crash": brokers.LEADER_CRASH,
  "leader-stays-down": outages.LEADER_STAYS_DOWN,
  "leader-stays-down-under-consumer": outages.LEADER_STAYS_DOWN_UNDER_CONSUMER,
  "below-min-isr": writes.BELOW_MIN_ISR,
  "leader-move-under-consumer": leaders.LEADER_MOVE_UNDER_CONSUMER,
  "leaders-move-together": leaders.LEADERS_MOVE_TOGETHER,
  "leaders-move-together-under-consumer": leaders.LEADERS_MOVE_TOGETHER_UNDER_CONSUMER,
  "stale-metadata": leaders.STALE_METADATA,
  "stale-broker-list": leaders.STALE_BROKER_LIST,
  throttling: writes.THROTTLING,
  "isr-shrink-power-loss": brokers.ISR_SHRINK_POWER_LOSS,
  "unclean-election": brokers.UNCLEAN_ELECTION,
  "zombie-leader": brokers.ZOMBIE_LEADER,
  "full-disk": writes.FULL_DISK,
  "slow-disk": writes.SLOW_DISK,
  "coordinator-failover": groups.COORDINATOR_FAILOVER,
  "coordinator-stays-down": outages.COORDINATOR_STAYS_DOWN,
  "coordinator-loading": groups.COORDINATOR_LOADING,
  "transaction-coordinator-loading": groups.TRANSACTION_COORDINATOR_LOADING,
  "rebalance-storm": groups.REBALANCE_STORM,
  "rolling-restart": brokers.ROLLING_RESTART,
  "short-outage": outages.SHORT_OUTAGE,
  "failover-outage": outages.FAILOVER_OUTAGE,
  "start-in-outage": outages.START_IN_OUTAGE,
  "long-outage": outages.LONG_OUTAGE,
  reassignment: changes.REASSIGNMENT,
  "added-input-partition": changes.ADDED_INPUT_PARTITION,
  "added-output-partition": changes.ADDED_OUTPUT_PARTITION,
  "new-broker-address": changes.NEW_BROKER_ADDRESS,
  truncation: changes.TRUNCATION,
  retention: changes.RETENTION,
  "recreated-topic": changes.RECREATED_TOPIC,
  "expired-producer-id": expiry.EXPIRED_PRODUCER_ID,
  "expired-transactional-id": expiry.EXPIRED_TRANSACTIONAL_ID,
  "transaction-timeout": expiry.TRANSACTION_TIMEOUT,
  "lock-expiry": expiry.LOCK_EXPIRY,
  "expired-sasl-sessions": expiry.EXPIRED_SASL_SESSIONS,
  "aborted-transaction": errors.ABORTED_TRANSACTION,
  "commit-in-rebalance": errors.COMMIT_IN_REBALANCE,
  "read-rejection": errors.READ_REJECTION,
  "record-too-large": errors.RECORD_TOO_LARGE,
  revocation: groups.REVOCATION,
  "group-events": groupEvents.GROUP_EVENTS,
  "partition-return": groupEvents.PARTITION_RETURN,
  "application-crash-before-commit": application.APPLICATION_CRASH_BEFORE_COMMIT,
  "application-crash-after-early-commit": application.APPLICATION_CRASH_AFTER_EARLY_COMMIT,
  "aborted-input": inputFlow.ABORTED_INPUT,
  "repeated-input": inputFlow.REPEATED_INPUT,
  "repeated-input-restart": inputFlow.REPEATED_INPUT_RESTART,
  "unusual-input": irregular.UNUSUAL_INPUT,
  "invalid-input": irregular.INVALID_INPUT,
} as const satisfies Record<string, Scenario>;

/** The scenarios that need a run, because they control the application's processes or supply its input. */
export const RUN_ONLY_NAMES = [
  "truncation",
  "retention",
  "recreated-topic",
  "start-in-outage",
  "lock-expiry",
  "commit-in-rebalance",
  "read-rejection",
  "record-too-large",
  "revocation",
  "group-events",
  "partition-return",
  "application-crash-after-early-commit",
  "aborted-input",
  "repeated-input",
  "repeated-input-restart",
  "unusual-input",
  "invalid-input",
] as const satisfies readonly (keyof typeof SCENARIOS)[];

/**
 * The name of a scenario that a test can play: a sequence of faults that is known to lose or duplicate records. It lacks
 * the names that need `holdfast run`, which "Scenarios in a test" in docs/testing/scenarios.md lists.
 */
export type ScenarioName =
  | Exclude<keyof typeof SCENARIOS, (typeof RUN_ONLY_NAMES)[number]>
  | "application-crash";

export const SCENARIO_NAMES = [...Object.keys(SCENARIOS), "application-crash"].filter(
  (name): name is ScenarioName => RUN_ONLY_NAMES.every((each) => each !== name),
);

/**
 * The scenarios of the set `brokers`, in which a broker dies or stays away, for a test of a consumer. The test needs a
 * producer, such as that of `keepSending`, and a consumer group that commits offsets.
 *
 * @example
 * test.for(consumerScenarios)("no order is lost in %s", async (name) => {
 *   // Start a cluster, the consumer and the traffic.
 *   await cluster.scenario(name);
 * });
 */
export const consumerScenarios: readonly ScenarioName[] = BROKER_SET;

/** The scenarios of the set `brokers` for a test of a producer: {@link consumerScenarios} without those that wait for a commit. */
export const producerScenarios: readonly ScenarioName[] = Object.freeze(
  BROKER_SET.filter((name) => SCENARIOS[name].apis.includes("Produce")),
);

/** Whether a scenario ends with a kill of the application, which a caller can therefore do itself. */
export function isCrashScenario(name: ScenarioName): boolean {
  return name === "application-crash" || name === "application-crash-before-commit";
}
