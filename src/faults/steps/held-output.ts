// The steps that hold back the application's output, and wait for a commit that is ahead of it.
import type { EarlyCommit, OutputView } from "../model/application.ts";
import type { CallFilter, CallRule, DependencyControl } from "../model/dependency.ts";
import { COMMIT_WAIT_MS, SLOW_COMMIT_WAIT_MS, WRITES } from "./steps.ts";
import type { HeldRequest, HoldEnding } from "../model/fault-target.ts";
import type { Hold, ScenarioRun } from "../model/types.ts";

/** How long to wait for output to hold. */
export const OUTPUT_WAIT_MS = 6_000;
/** How long a hold lasts. It outlasts an automatic commit, and a flush that gives up after five seconds. */
export const HOLD_MS = 8_000;
/** The number of writes that may go by in the search for one whose connection carries no commits. */
const MAX_SPARED_WRITES = 8;
const POLL_MS = 50;
/** The inputs for each partition in a burst, the max time that they may take, and how long to wait for a call once they are sent. */
const BURST = { count: 3, maxWorkMs: 1_000, waitMs: 100 };

export const NO_OUTPUT_HELD = "No output came that could be held.";

const STALL = { action: "stall" } as const;

/**
 * Holds a part of the output, and lets everything else go on: the writes to one partition of a sink, the end of
 * their transaction, or one input's calls to a dependency. Resolves with null if no such request comes in time.
 */
export async function holdOutput(
  run: ScenarioRun,
  timeoutMs: number,
  topic = run.output?.topics[0],
): Promise<Hold | null> {
  const { output, dependencies } = run;
  if (output === null || !run.canHoldOutput) return null;
  const write = topic === undefined ? null : await holdWrites(run, output, topic, timeoutMs);
  await run.allowTraffic();
  // A protocol that the relay cannot read, such as TLS, may show no id.
  const opaque = dependencies?.list().find(({ protocol }) => protocol === "tcp");
  const filters = [{ input: "any" } as const, ...(opaque ? [{ endpoint: opaque.name }] : [])];
  return write ?? holdCalls(run, filters, timeoutMs);
}

/** Returns `Hold.describe` for a subject such as "the writes to invoices-1". */
export function describing(subject: string): Hold["describe"] {
  return (ending: HoldEnding) =>
    `The application's output was held and then ${ending === "discard" ? "discarded" : "released"}: ${subject}.`;
}

/**
 * Resolves with the first commit that is ahead of the sinks, and logs it. Resolves with null if none comes in time, or
 * once `isRuledOut`.
 */
export async function waitForEarlyCommit(
  run: ScenarioRun,
  timeoutMs: number,
  isRuledOut = (): boolean => false,
): Promise<EarlyCommit | null> {
  const endMs = run.elapsedMs() + timeoutMs;
  while (run.elapsedMs() < endMs && !(await run.isCancelled())) {
    const commit = run.output?.earlyCommit ?? null;
    if (commit !== null) {
      run.log(
        `A commit passed offset ${commit.offset} of ${commit.topic}-${commit.partition} before its output had arrived.`,
      );
      return commit;
    }
    if (isRuledOut()) break;
    await run.wait(POLL_MS);
  }
  return null;
}

/** Lets all requests proceed until the interval of the commits is known, if it can be. A hold must outlast it. */
export async function learnCommitInterval(run: ScenarioRun): Promise<void> {
  const endMs = run.elapsedMs() + SLOW_COMMIT_WAIT_MS;
  while (run.output?.isLearningInterval && run.elapsedMs() < endMs && !(await run.isCancelled()))
    await run.allowTraffic(POLL_MS);
}

/**
 * Gives a sink topic a second leader, if earlier faults have left it only one. A broker serves the requests of a
 * connection in order, so a held write would otherwise hold those to all partitions.
 */
export async function spreadLeaders(run: ScenarioRun, sink = run.output?.topics[0]): Promise<void> {
  if (sink === undefined) return;
  const [first, ...others] = (await run.partitions()).filter(({ topic }) => topic === sink);
  const leader = first?.isr.find((id) => id !== first.leader);
  if (first === undefined || leader === undefined || others.length === 0) return;
  if (others.every((each) => each.leader === first.leader))
    await run.moveLeaders([{ topic: first.topic, partition: first.partition, leader }]);
}

/**
 * Holds a periodic commit, or returns null if none is due soon. Its sender has just flushed, so it will not soon
 * block in a flush that hides the one which is to be tested.
 */
export async function periodicCommit(run: ScenarioRun): Promise<HeldRequest | null> {
  const { watchedMs = 0, commitIntervalMs = 0 } = run.output ?? {};
  const hasCommitted = watchedMs > 0 || commitIntervalMs > 0;
  if (!run.canHoldOutput || !hasCommitted || commitIntervalMs > COMMIT_WAIT_MS) return null;
  const endMs = run.elapsedMs() + COMMIT_WAIT_MS;
  while (run.elapsedMs() < endMs) {
    // Waiting for writes too keeps the one that follows the commit from slipping through.
    const request = await run.next(["OffsetCommit", "TxnOffsetCommit", ...WRITES], COMMIT_WAIT_MS);
    if (request?.api !== "Produce") return request;
    await run.release(request);
  }
  return null;
}

/**
 * Kills the sender of the commit, or else of the held output, and discards that. An application may exit when its held
 * output times out, so if the sender is not running, this waits for an instance that is, and kills that.
 */
export async function crashAndDiscard(
  run: ScenarioRun,
  hold: Hold,
  commit: EarlyCommit | null,
): Promise<boolean> {
  const discard = async (): Promise<void> => {
    await hold.end("discard");
    run.log(hold.describe("discard"));
  };
  return (
    (await run.crashApplicationAt(commit?.clientPort ?? hold.clientPort, discard)) ||
    run.crashApplicationAt(null, discard)
  );
}

async function holdWrites(
  run: ScenarioRun,
  output: OutputView,
  topic: string,
  timeoutMs: number,
): Promise<Hold | null> {
  for (let count = 0; ; count += 1) {
    const write = await run.next(WRITES, timeoutMs, { topic });
    if (write === null) return null;
    // A transaction's writes become output only at its end.
    if (write.transactionalIds.length > 0) {
      const end = await run.next(["EndTxn"], timeoutMs);
      return end && run.keepHeld(end);
    }
    // A commit would wait behind a write on its own connection.
    if (count === MAX_SPARED_WRITES || !output.carriesCommits(write.clientPort))
      return run.keepHeld(write);
    await run.release(write);
  }
}

/** The calls for one input, while they get a fault. */
type CallHold = Hold & { readonly isRetried: () => boolean };

/** Gives a fault to the next call that passes a filter, and to all later ones for its input. It tries the filters in order. */
export async function holdCalls(
  run: ScenarioRun,
  filters: readonly CallFilter[],
  timeoutMs: number,
  fault: CallRule["fault"] = STALL,
): Promise<CallHold | null> {
  const { dependencies } = run;
  if (dependencies === null) return null;
  await run.allowTraffic();
  for (const filter of filters) {
    const hold = await holdNextInput(dependencies, { ...filter, fault }, timeoutMs);
    if (hold !== null) return hold;
  }
  return null;
}

/**
 * Gives a fault to further inputs, until there are as many as the feed has partitions. A consumer that works through each
 * partition in order then retries on all of them, and a burst puts input behind each retry. A retry loop that ends at a
 * shutdown or a rebalance may race with that input: in Go, `select` chooses at random between the next record and the end
 * of the session. So this gives the race a chance on every partition.
 *
 * It resolves as soon as no further input is reached, so that the inputs behind the retries succeed.
 */
export async function holdFurtherInputs(
  { feed, dependencies }: ScenarioRun,
  rule: CallRule,
): Promise<Hold[]> {
  if (feed === null || dependencies === null) return [];
  const holds: Hold[] = [];
  let isSending = true;
  const holdEach = async (): Promise<void> => {
    while (holds.length + 1 < feed.partitionCount()) {
      const isLastTry = !isSending;
      const hold = await holdNextInput(dependencies, rule, BURST.waitMs);
      if (hold !== null) holds.push(hold);
      else if (isLastTry) return;
    }
  };
  await Promise.all([
    holdEach(),
    feed.sendBurst(BURST.count, BURST.maxWorkMs).finally(() => (isSending = false)),
  ]);
  return holds;
}

/** The rule is in force before the first `await`, so that no call of a burst slips through between two inputs. */
async function holdNextInput(
  dependencies: DependencyControl,
  rule: CallRule,
  timeoutMs: number,
): Promise<CallHold | null> {
  const first = dependencies.add({ ...rule, times: 1 });
  const call = await first.waitForHit(timeoutMs);
  if (call === null) {
    first.end();
    return null;
  }
  const { endpoint, clientPort, inputs } = call;
  const retries = dependencies.add({ endpoint, input: inputs[0], fault: rule.fault });
  return {
    clientPort,
    api: null,
    describe: describing(`a call to ${endpoint}`),
    isRetried: () => retries.hits.length > 0,
    end(ending) {
      for (const each of [first, retries]) each.end(ending);
      return Promise.resolve();
    },
  };
}
