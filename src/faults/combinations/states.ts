// The states of an application. A new one is one entry in `STATES`, and combines with every fault that it does not rule out.
import type { FeedControl } from "../model/application.ts";
import {
  learnCommitInterval,
  NO_OUTPUT_HELD,
  periodicCommit,
  spreadLeaders,
} from "../steps/held-output.ts";
import { FETCHES, FLUSH_DELAY_MS, forServices, isFed, WRITES } from "../steps/steps.ts";
import type { HeldRequest, TriggerApi } from "../model/fault-target.ts";
import type { Hold } from "../model/types.ts";
import type { BoundFault, Moment, State, StepRun } from "./types.ts";

/** The max number of commits, and their max span, after which to look for output for `waitMs`. */
const LATE_OUTPUT = { commitCount: 4, spanMs: 4_500, waitMs: 500 };
/** Twice the 500 records of a poll with the default `max.poll.records`. */
const BACKLOG_COUNT = 1_000;
/** How long a fault waits for the first output of a backlog, so that it meets the application in the middle of it. */
const BACKLOG_START_MS = 1_000;
/** How long the output of one input may take before it counts as late. It outlasts a flush every five seconds. */
const OUTPUT_DELAY_MS = 7_000;
/** The requests with which a process that has started takes up its work. */
const FIRST_WORK: readonly TriggerApi[] = ["OffsetFetch", "ListOffsets", ...FETCHES, ...WRITES];

const ONCE_RUNNING = { metadata: "a client that is running rarely asks for metadata" };
const OWN_OUTPUT = {
  ...ONCE_RUNNING,
  output: "the state already decides what becomes of the output",
};
const ONLY_RESTART = { nothing: "that would be a plain restart, which is steady/sigterm" };

export const STATES = {
  steady: {
    clause: "While input flows",
    estimatedMs: 0,
    needs: [],
    rulesOut: { ...ONCE_RUNNING, nothing: "nothing would happen" },
    play: (_run, fault, first) => fault.inject(first),
  },
  waiting: {
    clause: "While one output is held",
    estimatedMs: 3_000,
    needs: ["application"],
    isPerOutput: true,
    rulesOut: { ...OWN_OUTPUT, commit: "an application that waits for its output commits nothing" },
    play: playWaiting,
  },
  retrying: {
    clause: "While the output of an input keeps failing",
    estimatedMs: 1_000,
    needs: ["requests", "application"],
    isPerOutput: true,
    failsOutput: true,
    rulesOut: { ...OWN_OUTPUT, commit: "an application that retries its output commits nothing" },
    async play(run, fault) {
      // A kill exposes a commit that passes the failing input, and that needs the other partitions to go on.
      const hold = await run.failOutput(fault.isAbrupt ? "one-input" : "each-partition");
      if (hold === null || (await injectBehind(run, fault, hold))) return;
      run.skip("It had stopped at the failing output before the fault came.", "retrying/none");
    },
  },
  starting: {
    clause: "While an instance starts again",
    estimatedMs: 3_000,
    needs: ["application"],
    redelivers: true,
    rulesOut: ONLY_RESTART,
    appliesTo: forServices,
    play: playStarting,
  },
  stopping: {
    clause: "While an instance shuts down after SIGTERM",
    estimatedMs: 3_000,
    needs: ["application"],
    redelivers: true,
    rulesOut: { ...ONCE_RUNNING, ...ONLY_RESTART, process: "the process has had its signal" },
    appliesTo: forServices,
    play: playStopping,
  },
  backlogged: {
    clause: "While more than a poll's worth of input waits",
    estimatedMs: 5_000,
    needs: ["application"],
    isOnInput: true,
    rulesOut: ONCE_RUNNING,
    appliesTo: isFed,
    play: withFeed(playBacklogged),
  },
  idle: {
    clause: "While the feed is silent",
    estimatedMs: 3_000,
    needs: ["application"],
    isOnInput: true,
    rulesOut: {
      ...ONCE_RUNNING,
      output: "an idle application has no output",
      commit: "an idle application has nothing to commit",
    },
    appliesTo: isFed,
    play: withFeed(playIdle),
  },
} as const satisfies Record<string, State>;

export type StateName = keyof typeof STATES;

/** A hold only aims a signal. If no output can ever be held, as on its way to a file, the signal is aimed at a request. */
async function playWaiting(run: StepRun, fault: BoundFault, first: Moment): Promise<unknown> {
  if (!run.canHoldOutput) {
    if (fault.subject === "process") return fault.inject(first);
    run.skip("The application's output cannot be held.");
    return false;
  }
  await spreadLeaders(run, run.topic);
  await learnCommitInterval(run);
  const hold = (await holdLateOutput(run)) ?? (await run.holdOutput());
  if (hold !== null)
    return injectBehind(run, fault, fault.subject === "process" ? hold : await run.record(hold));
  if (fault.subject === "nothing") return false;
  // The fault is worth injecting even so. The search has released the first request.
  const request = await run.next(fault.apis);
  if (request !== null && (await fault.inject({ clientPort: request.clientPort, request })))
    run.skip(NO_OUTPUT_HELD, fault.steadyName);
  return false;
}

/**
 * Holds output that is sent while a commit is held. That commit may cover it, as when a timer sends the output and the
 * flush before the commit has missed it. Without such output, this ends just after a commit.
 */
async function holdLateOutput(run: StepRun): Promise<Hold | null> {
  const { commitCount, spanMs, waitMs } = LATE_OUTPUT;
  // It counts intervals and not the time, so that a slow machine gets as many tries.
  const intervalMs = run.output?.commitIntervalMs ?? 0;
  for (let count = 0; count < commitCount && count * intervalMs < spanMs; count += 1) {
    const commit = await periodicCommit(run);
    if (commit?.api !== "OffsetCommit") break;
    const pause = await run.keepHeld(commit);
    const hold = await run.holdOutput(waitMs).finally(() => pause.end("release"));
    if (hold !== null) return hold;
  }
  return null;
}

/**
 * Resolves with whether the fault has met the application. A rebalance may wait for a member that waits for its
 * output, so the hold does not wait for the fault.
 */
async function injectBehind(run: StepRun, fault: BoundFault, hold: Hold): Promise<boolean> {
  const release = async (): Promise<void> => {
    await run.pause(run.durationMs);
    await hold.end("release");
    run.log(hold.describe("release"));
  };
  try {
    const [hasHit] = await Promise.all([
      fault.inject({ clientPort: hold.clientPort, hold }),
      fault.subject !== "process" && release(),
    ]);
    return hasHit;
  } finally {
    await hold.end("release");
  }
}

/** The instance may become ready only after the fault, so the two go on side by side. */
async function playStarting(run: StepRun, fault: BoundFault, first: Moment): Promise<void> {
  const call = first.request === undefined ? await run.holdOutput() : null;
  await call?.end("release");
  await run.allowTraffic();
  const { promise: down, resolve: onDown } = Promise.withResolvers<string | null>();
  const whileDown = async (instance: string): Promise<void> => {
    // From now on the brokers hold these requests, so the first one cannot slip through.
    await run.next(fault.hasTrigger ? fault.apis : FIRST_WORK, 0);
    onDown(instance);
  };
  const inject = async (): Promise<void> => {
    const instance = await down;
    if (instance === null) return;
    const request = fault.hasTrigger ? undefined : await firstWorkOf(run, instance);
    const moment = { clientPort: request?.clientPort ?? null, isStarting: true } as const;
    if (request === null || !(await fault.inject(moment)))
      run.skip("After its start, it sent nothing that could get the fault.", "steady/sigterm");
    await run.allowTraffic();
  };
  const restart = run.restart({ clientPort: (call ?? first).clientPort }, { whileDown });
  await Promise.all([inject(), restart.finally(() => onDown(null))]);
}

async function firstWorkOf(run: StepRun, instance: string): Promise<HeldRequest | null> {
  const endMs = run.elapsedMs() + run.timeouts().stepMs;
  while (run.elapsedMs() < endMs) {
    const request = await run.next(FIRST_WORK, Math.ceil(endMs - run.elapsedMs()));
    if (request === null || (await run.senderOf(request)) === instance) return request;
    await run.release(request);
  }
  return null;
}

/**
 * A request or a call is held across the signal, so that the shutdown has something in flight. A held call then fails,
 * which tests the shutdown even if no further call follows.
 */
async function playStopping(run: StepRun, fault: BoundFault, first: Moment): Promise<boolean> {
  const call = first.request === undefined ? await run.holdOutput() : undefined;
  if (call === null) return false;
  const whileStopping = async (hasExited: () => boolean): Promise<void> => {
    await run.pause(FLUSH_DELAY_MS, hasExited);
    const [hasHit] = await Promise.all([
      fault.inject({ ...first, isOver: hasExited }),
      call?.end("discard"),
    ]);
    if (call !== undefined) run.log(call.describe("discard"));
    else if (!hasHit)
      run.skip("It exited before it sent anything that could get the fault.", "steady/sigterm");
  };
  const hasStopped = await run
    .restart({ clientPort: (call ?? first).clientPort }, { whileStopping })
    .finally(() => call?.end("release"));
  return hasStopped && call !== undefined;
}

/** The fetches of a topic are held while the input piles up, so the application's speed does not shrink the pile. */
async function playBacklogged(
  run: StepRun,
  feed: FeedControl,
  fault: BoundFault,
  first: Moment,
): Promise<void> {
  await run.allowTraffic();
  const fetch =
    feed.topic === null ? null : await run.next(FETCHES, undefined, { topic: feed.topic });
  const inputs = await feed.pileUp(BACKLOG_COUNT, run.timeouts().stepMs, run.inputCount);
  if (inputs.length === 0) return;
  run.noteStrength({ inputCount: inputs.length });
  run.log(`${inputs.length} inputs piled up.`);
  if (!fault.hasTrigger) {
    await run.allowTraffic();
    await run.pause(BACKLOG_START_MS, () => feed.haveArrived(inputs.slice(0, 1)));
  }
  await fault.inject({ clientPort: (fetch ?? first).clientPort });
}

/**
 * The partitions of a topic end with a transaction marker, whose offset no record has. Output that needs later input is
 * how windows work, so only an application that has delivered in the silence before the fault must do so after it.
 */
async function playIdle(
  run: StepRun,
  feed: FeedControl,
  fault: BoundFault,
  { clientPort }: Moment,
): Promise<void> {
  const deliversOne = async () => waitForArrival(run, feed, await feed.send([null]));
  await run.allowTraffic();
  await feed.whileSilent(async () => {
    const isPrompt = await deliversOne();
    // The cluster may deny the transactions, and an input that was not accepted owes no output.
    const last = (await feed.endWithMarkers()).filter((input) => input !== null);
    await run.pause(run.durationMs);
    const hasDelivered = isPrompt && (await waitForArrival(run, feed, last));
    run.log(`The feed was silent${run.durationMs > 0 ? ` for ${run.durationMs} ms` : ""}.`);
    if (!feed.haveArrived(last) && !(await run.isCancelled())) run.warn(HELD_WHILE_IDLE);
    if (!(await fault.inject({ clientPort }))) return;
    if (hasDelivered && !(await deliversOne())) await run.waitWhileIdle();
  });
}

/** Resolves with whether the inputs arrive while the feed is silent. The wait goes on as long as earlier inputs keep arriving. */
async function waitForArrival(
  run: StepRun,
  feed: FeedControl,
  inputs: readonly (number | null)[],
): Promise<boolean> {
  for (;;) {
    const countBefore = feed.arrivedCount();
    await run.pause(OUTPUT_DELAY_MS, () => feed.haveArrived(inputs));
    if (feed.haveArrived(inputs)) return true;
    if (feed.arrivedCount() <= countBefore) return false;
  }
}

const HELD_WHILE_IDLE =
  "The output of the last inputs did not come while the feed was silent. " +
  "If the application waits for later input, as a window does, it holds that output for as long as traffic pauses.";

function withFeed(
  play: (run: StepRun, feed: FeedControl, fault: BoundFault, first: Moment) => Promise<void>,
): State["play"] {
  return async (run, fault, first) => {
    if (run.feed === null) run.skip("The run does not supply the application's input.");
    else await play(run, run.feed, fault, first);
  };
}
