// Scenarios in which a node stays down, or the cluster cannot serve the application for some time.
import {
  COMMITS,
  crashCoordinator,
  FETCHES,
  forServices,
  isKillable,
  killLeader,
  partitionOf,
  writeOrFetch,
  WRITES,
} from "../steps/steps.ts";
import type { HeldRequest, TriggerApi } from "../model/fault-target.ts";
import type { Scenario, ScenarioRun } from "../model/types.ts";

/** With the restart, this outlasts the default retries of most clients that limit them by count. */
const SHORT_OUTAGE_MS = 3_000;
/** Kafka's `broker.session.timeout.ms`. The partitions of a killed broker have no leader for that long, and somewhat longer. */
const KAFKA_FAILOVER_MS = 9_000;
/** The typical time in which the nodes restart and the clients reconnect. */
const RESTART_MS = 5_000;
/** The scenario that moves a partition's leader during a request of this API. */
const MOVES: Partial<Record<TriggerApi, string>> = {
  Produce: "leader-move",
  Fetch: "leader-move-under-consumer",
  ShareAcknowledge: "leader-move-under-consumer",
};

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
    if (request !== null) await keepDown(run, request, killLeader);
  },
};

export const LEADER_STAYS_DOWN_UNDER_CONSUMER: Scenario = {
  description:
    "The leader crashes during a fetch, and stays down until the application has fetched from its successor.",
  estimatedMs: 5_000,
  apis: FETCHES,
  needs: ["processes"],
  play: (run, fetch) => keepDown(run, fetch, killLeader),
};

export const COORDINATOR_STAYS_DOWN: Scenario = {
  description:
    "The coordinator crashes during a commit, and stays down until the application has committed at its successor.",
  estimatedMs: 7_000,
  apis: COMMITS,
  needs: ["requests", "processes"],
  isDefault: forServices,
  play: (run, commit) => keepDown(run, commit, crashCoordinator),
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

export const START_IN_OUTAGE: Scenario = {
  description:
    "An instance starts while all nodes are down, and tries to connect for nine seconds.",
  estimatedMs: KAFKA_FAILOVER_MS + 2 * RESTART_MS,
  stage: "restarting",
  apis: [...WRITES, ...FETCHES],
  needs: ["processes", "application"],
  isDefault: isKillable,
  appliesTo: isKillable,
  async play(run, first) {
    // The instance may become ready only with the brokers, so the outage ends by itself.
    const down = Promise.withResolvers<boolean>();
    const restart = run.restartApplication(first, () =>
      crashAll(run).then(() => down.resolve(true)),
    );
    const endOutage = async (): Promise<void> => {
      if (!(await down.promise)) return;
      await stayDown(run, Math.ceil(run.timeouts().connectMs) + KAFKA_FAILOVER_MS);
      await run.inject({ kind: "start", nodes: ["all"] });
    };
    await Promise.all([restart.finally(() => down.resolve(false)), endOutage()]);
  },
};

export const LONG_OUTAGE: Scenario = {
  description: "All nodes crash, and stay down for the length of an outage.",
  estimatedMs: (outageMs) => outageMs + 2 * RESTART_MS,
  apis: [...WRITES, ...FETCHES],
  needs: ["processes"],
  play: (run) => keepAllDown(run, run.outageMs),
};

/**
 * Crashes the request's leader or coordinator, and waits for the client to fail over. No client could be relied on to do that
 * without its only bootstrap broker (rule `real-faults`), so that broker first hands the partition over to another.
 */
async function keepDown(
  run: ScenarioRun,
  request: HeldRequest,
  crash: (run: ScenarioRun, request: HeldRequest) => Promise<void>,
): Promise<void> {
  const { api, topic, partition, leader, replicas } = request;
  const to = replicas.find((id) => id !== leader);
  if (leader !== run.soleBootstrapNode || to === undefined) {
    const led = (await run.partitions()).filter((each) => each.leader === leader).map(partitionOf);
    await crash(run, request);
    return run.waitForClientFailover(request, led);
  }
  await run.inject({ kind: "move-leader", topic, partition, to });
  run.log(
    `Node ${leader} handed over ${partitionOf(request)}, because the application has only its address.`,
  );
  await run.release("held");
  const next = await run.next([api], run.timeouts().stepMs, { topic, partition });
  if (next !== null) return keepDown(run, next, crash);
  const playedAs = MOVES[api] ?? "coordinator-loading";
  run.skip(`No ${api} request reached node ${to}, so it did not crash.`, playedAs);
}

async function keepAllDown(run: ScenarioRun, durationMs: number): Promise<void> {
  await crashAll(run);
  await stayDown(run, durationMs);
}

async function crashAll(run: ScenarioRun): Promise<void> {
  await run.inject({ kind: "kill", nodes: ["all"] });
  run.log("All nodes crashed.");
}

async function stayDown(run: ScenarioRun, durationMs: number): Promise<void> {
  // Unlike `wait`, this ends when the run does.
  await run.failRequestsFor(durationMs, []);
  if (!(await run.isCancelled())) run.log(`They stayed down for ${durationMs} ms.`);
}
