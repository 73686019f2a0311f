// Scenarios in which a node stays down, or the cluster cannot serve the application for some time.
import {
  COMMITS,
  crashCoordinator,
  FETCHES,
  forServices,
  killLeader,
  writeOrFetch,
  WRITES,
} from "../steps/steps.ts";
import type { HeldRequest } from "../model/fault-target.ts";
import type { Scenario, ScenarioRun } from "../model/types.ts";

/** With the restart, this outlasts the default retries of most clients that limit them by count. */
const SHORT_OUTAGE_MS = 3_000;
/** Kafka's `broker.session.timeout.ms`. The partitions of a killed broker have no leader for that long, and somewhat longer. */
const KAFKA_FAILOVER_MS = 9_000;
/** The typical time in which the nodes restart and the clients reconnect. */
const RESTART_MS = 5_000;

export const LEADER_STAYS_DOWN: Scenario = {
  description:
    "The leader crashes during a write, or else a fetch, and stays down until the application has turned to its successor.",
  estimatedMs: 5_000,
  apis: [...WRITES, ...FETCHES],
  needs: ["processes"],
  isDefault: forServices,
  isQuick: true,
  async play(run, first) {
    const request = await writeOrFetch(run, first);
    if (request !== null) await keepLeaderDown(run, request);
  },
};

export const LEADER_STAYS_DOWN_UNDER_CONSUMER: Scenario = {
  description:
    "The leader crashes during a fetch, and stays down until the application has fetched from its successor.",
  estimatedMs: 5_000,
  apis: FETCHES,
  needs: ["processes"],
  play: keepLeaderDown,
};

export const COORDINATOR_STAYS_DOWN: Scenario = {
  description:
    "The coordinator crashes during a commit, and stays down until the application has committed at its successor.",
  estimatedMs: 7_000,
  apis: COMMITS,
  needs: ["requests", "processes"],
  isDefault: forServices,
  async play(run, commit) {
    await crashCoordinator(run, commit);
    await run.waitForClientFailover(commit);
  },
};

export const SHORT_OUTAGE: Scenario = {
  description: "All nodes crash, and restart three seconds later.",
  estimatedMs: SHORT_OUTAGE_MS + RESTART_MS,
  apis: [...WRITES, ...FETCHES],
  needs: ["processes"],
  play: (run) => keepAllDown(run, SHORT_OUTAGE_MS),
};

// The durable profile replaces a killed leader much sooner than Kafka does, so no other step shows a client that gives up too soon.
export const FAILOVER_OUTAGE: Scenario = {
  description: "All nodes crash, and stay down for as long as Kafka takes to replace a leader.",
  estimatedMs: KAFKA_FAILOVER_MS + RESTART_MS,
  apis: [...WRITES, ...FETCHES],
  needs: ["processes"],
  isDefault: true,
  isQuick: true,
  // An exploration has long-outage.
  isExplored: false,
  play: (run) => keepAllDown(run, KAFKA_FAILOVER_MS),
};

export const LONG_OUTAGE: Scenario = {
  description: "All nodes crash, and stay down for the length of an outage.",
  estimatedMs: (outageMs) => outageMs + 2 * RESTART_MS,
  apis: [...WRITES, ...FETCHES],
  needs: ["processes"],
  play: (run) => keepAllDown(run, run.outageMs),
};

async function keepLeaderDown(run: ScenarioRun, request: HeldRequest): Promise<void> {
  await killLeader(run, request);
  await run.waitForClientFailover(request);
}

async function keepAllDown(run: ScenarioRun, durationMs: number): Promise<void> {
  await run.inject({ kind: "kill", nodes: ["all"] });
  run.log(`All nodes crashed, for an outage of ${durationMs} ms.`);
  // Unlike `wait`, this ends when the run does.
  await run.failRequestsFor(durationMs, []);
}
