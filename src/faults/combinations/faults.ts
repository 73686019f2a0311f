// The faults that combine with a state. A new one is one entry in `FAULTS`. Those on a dependency follow the policies of
// Rainmaker (Chen et al., NSDI 2023).
import type { RequestAction } from "../../intercept/faults/action-types.ts";
import { crashAndDiscard, waitForEarlyCommit } from "../steps/held-output.ts";
import type { DependencyFault } from "../model/plan.ts";
import {
  COMMIT_WAIT_MS,
  COMMITS,
  describeCommit,
  DISCARD,
  FETCHES,
  forServices,
  HEARTBEATS,
  isKillable,
  outageErrorOf,
  partitionOf,
  rebalance,
  SLOW_COMMIT_WAIT_MS,
  WITHHOLD,
  WRITE_WAIT_MS,
  WRITES,
} from "../steps/steps.ts";
import type { HeldRequest, TriggerApi } from "../model/fault-target.ts";
import type { Hold } from "../model/types.ts";
import type { CallOutcomes, Fault, Moment, StepRun } from "./types.ts";

/** The requests that show an application at work. */
export const WORK: readonly TriggerApi[] = [...WRITES, ...FETCHES];

const SLOW_RESPONSE_MS = 1_000;
/** A failure among single ones hits one of this many calls, so that it falls on any position in a batch. */
const MAX_OCCURRENCE = 5;
const RESET = { kind: "dependency-reset" } as const;
/** The error that a server gives for a passing problem of its own. */
export const CALL_ERRORS = {
  tcp: RESET,
  http: { kind: "dependency-error", error: "503" },
  postgresql: { kind: "dependency-error", error: "40P01" },
} as const satisfies CallOutcomes;

const ON_PROCESS = { subject: "process", redelivers: true, appliesTo: forServices } as const;
const ON_GROUP = { subject: "group", apis: HEARTBEATS, needs: ["admin"] } as const;

export const FAULTS = {
  none: {
    clause: "nothing else happens",
    subject: "nothing",
    apis: WORK,
    needs: [],
    inject: () => Promise.resolve(true),
  },

  kill: {
    ...ON_PROCESS,
    clause: "an instance is killed and restarted",
    isAbrupt: true,
    apis: [...WRITES, ...COMMITS, ...FETCHES],
    needs: ["requests", "application"],
    inject(run, { clientPort, request, hold }) {
      if (hold !== undefined) return crashBehind(run, hold);
      return request ? crashAtRequest(run, request) : run.crashApplicationAt(clientPort);
    },
  },
  sigterm: {
    ...ON_PROCESS,
    clause: "an instance gets SIGTERM and is restarted",
    apis: WORK,
    needs: ["application"],
    async inject(run, moment) {
      // A held write exposes a shutdown that does not flush, but fetches are far more frequent.
      const write = moment.request?.api === "Fetch" ? await run.next(WRITES, WRITE_WAIT_MS) : null;
      return run.restart(write ? { clientPort: write.clientPort, request: write } : moment);
    },
  },
  freeze: {
    ...ON_PROCESS,
    clause: "an instance is frozen until another has taken over",
    apis: ["OffsetCommit", "TxnOffsetCommit", ...HEARTBEATS],
    needs: ["admin", "application"],
    inject: (run, { clientPort }) => run.freezeApplication(clientPort ? { clientPort } : undefined),
  },
  // It never starts more instances than the user has described: a further one might share a port, a file or a
  // transactional id with the first.
  handover: {
    ...ON_PROCESS,
    clause: "an instance gets SIGTERM, and joins the others again when they have taken over",
    apis: WORK,
    needs: ["admin", "application"],
    inject: (run, moment) => run.handOver(moment),
  },

  rebalance: {
    ...ON_GROUP,
    clause: "the consumer group rebalances",
    redelivers: true,
    inject: (run) => forEachGroup(run, async (group) => (await rebalance(run, group)) !== "empty"),
  },
  eviction: {
    ...ON_GROUP,
    clause: "the session of an instance in its group expires",
    needs: ["admin", "application"],
    redelivers: true,
    async inject(run, { clientPort }) {
      const groups = await run.evict(clientPort);
      for (const group of groups)
        run.log(`The session of an instance in group ${JSON.stringify(group)} expired.`);
      return groups.length > 0;
    },
  },
  "coordinator-move": {
    ...ON_GROUP,
    clause: "the group coordinator moves",
    appliesTo: ({ brokerCount }) => brokerCount > 1,
    inject: (run) =>
      forEachGroup(run, async (group) => {
        await run.inject({ kind: "move-coordinator", group });
        run.log(`The coordinator of group ${JSON.stringify(group)} moved.`);
        return true;
      }),
  },

  "leaders-move": {
    clause: "each partition gets another leader",
    subject: "broker",
    apis: WORK,
    needs: ["admin"],
    appliesTo: ({ brokerCount }) => brokerCount > 1,
    async inject(run) {
      const moves = (await run.partitions()).flatMap(({ topic, partition, leader, isr }) => {
        const ids = isr.toSorted((a, b) => a - b);
        const next = ids[(ids.indexOf(leader ?? -1) + 1) % ids.length];
        return next === undefined || next === leader ? [] : { topic, partition, leader: next };
      });
      if (moves.length === 0) {
        run.skip("No partition has another replica that could become its leader.");
        return false;
      }
      await run.moveLeaders(moves);
      run.log(`The leaders of ${moves.length} partitions moved.`);
      return true;
    },
  },
  "broker-crash": {
    clause: "a broker crashes and restarts",
    subject: "broker",
    apis: WORK,
    needs: ["processes"],
    async inject(run) {
      const { brokerIds } = await run.overview();
      const nodes = brokerIds.slice(run.choose(brokerIds.length)).slice(0, 1);
      await run.inject({ kind: "kill", nodes });
      run.log(`Node ${nodes.join()} crashed.`);
      await run.allowTraffic();
      await run.pause(run.durationMs);
      await run.inject({ kind: "start", nodes });
      await run.waitUntilHealthy();
      return true;
    },
  },

  "slow-metadata": {
    clause: "the responses with metadata are slow",
    subject: "metadata",
    ...onRequests(["Metadata"], (_, delayMs) => ({ action: "delay-response", delayMs })),
  },
  "commit-error": {
    clause: "commits fail with COORDINATOR_NOT_AVAILABLE",
    subject: "commit",
    ...onRequests(COMMITS, () => ({ action: "error", error: "COORDINATOR_NOT_AVAILABLE" })),
  },
  "write-error": {
    clause: "the writes to a topic fail with a retriable error",
    subject: "output",
    ...onRequests(WRITES, (write) => ({ action: "error", error: outageErrorOf(write) })),
  },
  "write-rejection": {
    clause: "the writes to a topic fail with TOPIC_AUTHORIZATION_FAILED",
    subject: "output",
    apis: WRITES,
    needs: ["requests", "application"],
    isFatal: true,
    appliesTo: isKillable,
    inject: rejectWrites,
  },

  "dependency-error": {
    clause: "each call to a dependency fails with 503, a deadlock (40P01) or a reset",
    isPerOperation: true,
    ...onCalls(CALL_ERRORS, { lasts: true }),
  },
  "dependency-flaky": {
    clause: "single calls to a dependency fail, and the others succeed",
    ...onCalls(CALL_ERRORS),
    inject: failSingleCalls,
  },
  "dependency-lost-response": {
    clause: "a call, or the COMMIT of its transaction, takes effect and loses its response",
    isPerOperation: true,
    ...onCalls(anyProtocol({ kind: "dependency-lost-response" })),
  },
  "dependency-down": {
    clause: "a dependency is down",
    ...onCalls(
      {
        ...anyProtocol({ kind: "dependency-down", ms: 0 }),
        postgresql: { kind: "dependency-down", ms: 0, error: "57P01" },
      },
      { lasts: true },
    ),
  },
  "dependency-failover": {
    clause: "a database fails over, and its old connections are read-only until it closes them",
    ...onCalls({ postgresql: { kind: "dependency-failover", ms: 0 } }, { lasts: true }),
  },
  "dependency-read-only": {
    clause: "a database fails over, and its old connections stay open and read-only",
    ...onCalls({ postgresql: { kind: "dependency-read-only", ms: 0 } }, { lasts: true }),
  },
  "dependency-slow": {
    clause: "each response of a dependency takes a second",
    ...onCalls(anyProtocol({ kind: "dependency-slow", ms: SLOW_RESPONSE_MS }), { lasts: true }),
  },
  "http-401": onHttp("gets 401, as after a key rotation", "dependency-error", "401"),
  "http-429": onHttp("gets 429 with Retry-After", "dependency-error", "429"),
  "http-500": onHttp("takes effect, and gets 500", "dependency-error-after-effect", "500"),
} as const satisfies Record<string, Fault>;

export type FaultName = keyof typeof FAULTS;

/** Defines a fault for the next request of some APIs, and for all of its kind that follow during the step. */
function onRequests(
  apis: readonly TriggerApi[],
  actionOf: (first: HeldRequest, durationMs: number) => RequestAction,
): Pick<Fault, "apis" | "needs" | "inject"> {
  return {
    apis,
    needs: ["requests"],
    async inject(run, moment) {
      const first = await triggerOf(run, moment, apis);
      if (first === null) return false;
      const { api } = first;
      const action = actionOf(first, run.durationMs);
      const topic = api === "Produce" ? first.topic : undefined;
      const subject = topic === undefined ? `${api} requests` : `The writes to ${topic}`;
      run.log(`${subject} ${"error" in action ? `failed with ${action.error}` : "were delayed"}.`);
      await run.sustain({ api, topic, ...action });
      return true;
    },
  };
}

function triggerOf(
  run: StepRun,
  { request, isStarting }: Moment,
  apis: readonly TriggerApi[],
): Promise<HeldRequest | null> {
  if (request !== undefined) return Promise.resolve(request);
  return run.next(apis, isStarting ? run.timeouts().stepMs : undefined);
}

async function rejectWrites(run: StepRun, moment: Moment): Promise<boolean> {
  const error = "TOPIC_AUTHORIZATION_FAILED";
  const write = await triggerOf(run, moment, WRITES);
  if (write === null) return false;
  run.log(`The writes to ${write.topic} failed with ${error}.`);
  await run.sustain({ api: "Produce", topic: write.topic, action: "error", error });
  return true;
}

function onCalls(outcomes: CallOutcomes, { lasts = false } = {}): Omit<Fault, "clause"> {
  return {
    subject: "output",
    apis: [],
    outcomes,
    needs: ["application"],
    appliesTo: ({ hasDependencies }) => hasDependencies,
    inject: (run, { isStarting }) => run.failCalls(outcomes, { lasts, isAnyCall: isStarting }),
  };
}

function onHttp(
  predicate: string,
  kind: "dependency-error" | "dependency-error-after-effect",
  error: string,
): Fault {
  return {
    clause: `each HTTP call ${predicate}`,
    ...onCalls({ http: { kind, error } }, { lasts: true }),
  };
}

function anyProtocol(fault: DependencyFault): CallOutcomes {
  return { tcp: fault, http: fault, postgresql: fault };
}

/** Each operation fails once, and then they fail in rotation. The first failure leaves a backlog, so later ones fall into batches. */
async function failSingleCalls(run: StepRun): Promise<boolean> {
  const known = run.workOperations();
  const operations = known.length > 0 ? known : [undefined];
  let hasHit = false;
  for (const operation of operations) {
    // The retry of the last failure gets through, so that a backoff does not grow.
    const occurrence: number | undefined = hasHit ? 2 : undefined;
    hasHit = (await run.failCalls(CALL_ERRORS, { operation, occurrence })) || hasHit;
  }
  const endMs = run.elapsedMs() + run.durationMs;
  for (let count = 0; hasHit && run.elapsedMs() < endMs; count += 1) {
    const goesOn = await run.failCalls(CALL_ERRORS, {
      operation: operations[count % operations.length],
      occurrence: 2 + run.choose(MAX_OCCURRENCE - 1),
      timeoutMs: Math.ceil(endMs - run.elapsedMs()),
    });
    if (!goesOn) break;
  }
  return hasHit;
}

/** Resolves with whether `inject` has hit any group. */
async function forEachGroup(
  run: StepRun,
  inject: (group: string) => Promise<boolean>,
): Promise<boolean> {
  const { groups } = await run.overview();
  let hasHit = false;
  for (const group of groups) hasHit = (await inject(group)) || hasHit;
  return hasHit;
}

/** Kills the instance once a commit has passed its held output, or has had the time to. */
async function crashBehind(run: StepRun, hold: Hold): Promise<boolean> {
  const holdMs = Math.max(run.durationMs, 2 * (run.output?.commitIntervalMs ?? 0));
  if (holdMs > run.durationMs) run.noteStrength({ durationMs: Math.ceil(holdMs) });
  const commit = await waitForEarlyCommit(run, holdMs);
  if (commit !== null || hold.api !== "EndTxn") return crashAndDiscard(run, hold, commit);
  // application-crash-before-commit discards the end of a transaction, so this one takes effect unnoticed.
  return run.crashApplicationAt(hold.clientPort, async () => {
    await hold.end("release");
    run.log("Just before the kill, the application's transaction ended.");
  });
}

/** Kills the instance right after a commit, or else during a write, or else while it reads. */
async function crashAtRequest(run: StepRun, first: HeldRequest): Promise<boolean> {
  const request = await commitOrWrite(run, first);
  if (request === null) return run.crashApplication(first);
  const isWrite = request.api === "Produce";
  if (!(await run.crashApplication(request, isWrite ? DISCARD : WITHHOLD))) return false;
  run.log(
    isWrite
      ? `Just before the kill, the application sent a write to ${partitionOf(request)}, which never took effect.`
      : `Just before the kill, node ${request.leader} applied ${describeCommit(request)}, and withheld its response.`,
  );
  return true;
}

/**
 * Returns a held commit, or else a held write, or null if the application sends neither. A crash exposes the most
 * at a commit, but writes and fetches are far more frequent.
 */
async function commitOrWrite(run: StepRun, first: HeldRequest): Promise<HeldRequest | null> {
  const mayCommit =
    first.transactionalIds.length > 0 ||
    (await run.absenceMs([...COMMITS, ...HEARTBEATS, "OffsetFetch"])) === 0;
  // A producer that survives the kill would wait for its discarded write until its request times out.
  if (mayCommit && !run.seesOnlyApplication)
    return COMMITS.includes(first.api) ? first : run.next(COMMITS, SLOW_COMMIT_WAIT_MS);
  const request =
    first.api === "Fetch"
      ? await run.next([...COMMITS, ...WRITES], mayCommit ? SLOW_COMMIT_WAIT_MS : WRITE_WAIT_MS)
      : first;
  if (request?.api !== "Produce" || !mayCommit) return request;
  return (await run.next(COMMITS, COMMIT_WAIT_MS)) ?? run.next(WRITES);
}
