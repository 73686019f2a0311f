// Scenarios that bring the events of a consumer group to one process, while records are queued in it.
import { ignore } from "../../base/ignore.ts";
import { ClusterError } from "../../client/errors.ts";
import type { HeldRequest, TriggerApi } from "../model/fault-target.ts";
import type { Scenario, ScenarioRun } from "../model/types.ts";
import { chooseBurstCount, type GroupEvent, playWhileIdle, playWithQueue } from "../steps/queue.ts";
import {
  COMMIT_WAIT_MS,
  forServices,
  HEARTBEAT_MS,
  HEARTBEATS,
  isKillable,
  rebalance,
  SLOW_COMMIT_WAIT_MS,
} from "../steps/steps.ts";

/** How long the output stays held once a member has learned of an event, so that its handlers meet the queue. It outlasts the join. */
const HANDLER_MS = 1_500;
/** How long a new member takes to join. Heartbeats stay held until then, because an earlier response would not show the rebalance. */
const JOIN_MS = 300;

const NO_QUEUE =
  "No event met queued records of its partitions. The application is too fast for that, or the run lacks a feed or a sink.";

/** The partitions whose queues an event has met, or null if it has met no member. */
type Result = readonly string[] | null;

/** An event in all of the application's groups. */
interface Event extends GroupEvent {
  /** Set if it is to come while the application has no input, and not with a queue. */
  readonly isIdle?: true;
  /** Gets the partitions that had a queue when a member learned of the event. */
  end(queues: readonly string[]): Promise<Result>;
}

type EventOf = (run: ScenarioRun, groups: readonly string[]) => Event;

/**
 * Each of the three kinds of event is followed by each other one. The rejected commit comes last, because it is the one at
 * which most applications exit.
 */
const SEQUENCE: readonly EventOf[] = [
  evictionWhileIdle,
  evictionAtHeartbeat,
  plainRebalance,
  partitionReturn,
  evictionAtHeartbeat,
  partitionReturn,
  plainRebalance,
  evictionAtCommit,
];

const ON_GROUP = {
  stage: "restarting",
  apis: HEARTBEATS,
  needs: ["admin", "application"],
} as const;

export const GROUP_EVENTS: Scenario = {
  ...ON_GROUP,
  description:
    "While records are queued in the application, its group rebalances, a member is evicted, and partitions leave and return. Each of these follows each other one.",
  estimatedMs: 50_000,
  isDefault: isKillable,
  // An exploration has the single events, and pairs them itself.
  isExplored: false,
  appliesTo: isKillable,
  play: (run, first) => playEvents(run, first, SEQUENCE, "group-events"),
};

export const PARTITION_RETURN: Scenario = {
  ...ON_GROUP,
  description:
    "While records are queued in the application, partitions go to a new member of its group, which leaves without processing them.",
  estimatedMs: 10_000,
  // Any other service gets group-events instead.
  isDefault: (situation) => forServices(situation) && !isKillable(situation),
  appliesTo: forServices,
  play: (run, first) => playEvents(run, first, [partitionReturn], "partition-return"),
};

/** Each event waits until the application has recovered from the one before, which it might otherwise heal. */
async function playEvents(
  run: ScenarioRun,
  first: HeldRequest,
  events: readonly EventOf[],
  name: string,
): Promise<void> {
  const heartbeatMs = heartbeatMsOf(run, first);
  const count = await chooseBurstCount(run, heartbeatMs);
  const results: Result[] = [];
  for (const eventOf of events) {
    await run.allowTraffic();
    if (!(await run.waitForRecovery()) || (await run.isCancelled())) break;
    const groups = run.groups().map((group) => group.name);
    const event = eventOf(run, groups.length > 0 ? groups : first.groups);
    const queues = await event.end(
      await (event.isIdle ? playWhileIdle : playWithQueue)(run, event, { count, heartbeatMs }),
    );
    if (queues?.length) run.log(`At that moment, records of ${queues.join(", ")} were queued.`);
    results.push(queues);
  }
  if (await run.isCancelled()) return;
  if (results.length === events.length) skipUnlessHit(run, results, name);
  else run.log("The application did not recover, so the step ended.");
}

/** Returns the time within which a heartbeat is due. With the consumer protocol (KIP-848), the interval is 5 seconds. */
function heartbeatMsOf(run: ScenarioRun, { api }: HeldRequest): number {
  if (api === "ConsumerGroupHeartbeat") return 2 * HEARTBEAT_MS;
  return Math.min(HEARTBEAT_MS, (run.timeouts().sessionMs || Infinity) / 3);
}

/** A step has hit only if an event has met a queue. Otherwise a replay plays its events without bursts, and needs no queue. */
function skipUnlessHit(run: ScenarioRun, results: readonly Result[], name: string): void {
  // The first event is the one that the step is for: an eviction, or the return of a partition.
  if (results[0] === null)
    run.skip(
      name === "group-events" ? "No member was evicted." : "No partition moved.",
      "steady/rebalance",
    );
  else if (run.inputCount !== 0 && !results.some((queues) => queues?.length))
    run.skip(NO_QUEUE, name, { inputCount: 0 });
}

function plainRebalance(run: ScenarioRun, groups: readonly string[]): Event {
  return inBackground(
    run,
    HANDLER_MS,
    () => Promise.all(groups.map((group) => rebalance(run, group, { keepsHolding: true }))),
    (states, queues) => (states.every((state) => state === "empty") ? null : queues),
  );
}

/** The output stays held for a heartbeat longer, because a member learns only then that the partitions are back. */
function partitionReturn(run: ScenarioRun, groups: readonly string[]): Event {
  return inBackground(
    run,
    HANDLER_MS + HEARTBEAT_MS,
    async () => (await Promise.all(groups.map((group) => borrow(run, group)))).flat(),
    (moved, queues) => (moved.length === 0 ? null : queues.filter((each) => moved.includes(each))),
  );
}

/** Lets a new member take partitions of a group and leave. Resolves with those. */
async function borrow(run: ScenarioRun, group: string): Promise<readonly string[]> {
  try {
    const partitions = await run.borrowPartitions(group);
    const share = partitions.length > 0 ? `${partitions.join(", ")}, and left` : "no partition";
    if (partitions.length > 0 || !(await run.isCancelled()))
      run.log(`A new member of group ${JSON.stringify(group)} got ${share}.`);
    return partitions;
  } catch (error) {
    // The application's consumers may leave or hang at any time. That is not a failure of the cluster.
    if (!(error instanceof ClusterError) || error.code === "CLOSED") throw error;
    run.log(error.message);
    return [];
  }
}

/** Returns an event that goes on by itself once it has begun, and of which each member learns from its next heartbeat. */
function inBackground<T>(
  run: ScenarioRun,
  holdMs: number,
  inject: () => Promise<T>,
  resultOf: (outcome: T, queues: readonly string[]) => Result,
): Event {
  const begun = Promise.withResolvers<undefined>();
  let isOver = false;
  const outcome = begun.promise.then(inject).finally(() => (isOver = true));
  outcome.catch(ignore);
  const hasJoined = begun.promise.then(() => run.wait(JOIN_MS)).then(() => true);
  return {
    apis: HEARTBEATS,
    holdMs,
    begin: () => begun.resolve(undefined),
    affects: () => hasJoined,
    isOver: () => isOver,
    end: async (queues) => resultOf(await outcome, queues),
  };
}

/** A member with a record in progress commits it before its next poll, so its code meets the rejected commit first. */
function evictionWhileIdle(run: ScenarioRun, groups: readonly string[]): Event {
  return { ...evictionAtHeartbeat(run, groups), isIdle: true };
}

function evictionAtHeartbeat(run: ScenarioRun, groups: readonly string[]): Event {
  return eviction(run, groups, HEARTBEATS, "a heartbeat");
}

/** A group that never commits learns of an eviction only from a heartbeat. */
function evictionAtCommit(run: ScenarioRun, groups: readonly string[]): Event {
  const committing = run.groups().filter(({ commitApis }) => commitApis.length > 0);
  const names = committing.map(({ name }) => name);
  const apis = new Set(committing.flatMap(({ commitApis }) => commitApis));
  return committing.length === 0
    ? evictionAtHeartbeat(run, groups)
    : eviction(run, names, [...apis], "a commit");
}

/** Removes one member from each group while its request is held, so that it learns of that from the response. */
function eviction(
  run: ScenarioRun,
  groups: readonly string[],
  apis: readonly TriggerApi[],
  source: string,
): Event {
  const remaining = new Set(groups);
  let endMs = Infinity;
  return {
    apis,
    holdMs: HANDLER_MS,
    begin: () => (endMs = run.elapsedMs() + SLOW_COMMIT_WAIT_MS),
    async affects(request) {
      const [group = ""] = request.groups;
      if (!remaining.has(group) || !(await run.timeOutSession(request))) return false;
      run.log(
        `A member was evicted from group ${JSON.stringify(group)}, and learned of that at ${source}.`,
      );
      // The other groups may be idle.
      endMs = Math.min(endMs, run.elapsedMs() + COMMIT_WAIT_MS);
      return remaining.delete(group);
    },
    isOver: () => remaining.size === 0 || run.elapsedMs() > endMs,
    end(queues) {
      for (const group of remaining)
        run.log(`No member of group ${JSON.stringify(group)} could be evicted at ${source}.`);
      return Promise.resolve(remaining.size < groups.length ? queues : null);
    },
  };
}
