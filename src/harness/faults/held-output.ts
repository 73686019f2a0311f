// The steps that hold back the application's output, and wait for a commit that is ahead of it.
import type { EarlyCommit, OutputView } from "./application.ts";
import type { CallFilter, CallRule } from "./dependency.ts";
import { COMMIT_WAIT_MS, SLOW_COMMIT_WAIT_MS, WRITES } from "./steps.ts";
import type { HeldRequest, HoldFate } from "./target.ts";
import type { Hold, ScenarioRun } from "./types.ts";

/** How long to wait for output to hold. */
export const OUTPUT_WAIT_MS = 6_000;
/** How long a hold lasts. It outlasts an automatic commit, and a flush that gives up after five seconds. */
export const HOLD_MS = 8_000;
/** The number of writes that may go by in the search for one whose connection carries no commits. */
const MAX_SPARED_WRITES = 8;
const POLL_MS = 50;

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
  return (fate: HoldFate) =>
    `The application's output was held and then ${fate === "discard" ? "discarded" : "released"}: ${subject}.`;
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

/** Gives a fault to the next call that passes a filter, and to all later ones for its input. It tries the filters in order. */
export async function holdCalls(
  run: ScenarioRun,
  filters: readonly CallFilter[],
  timeoutMs: number,
  fault: CallRule["fault"] = STALL,
): Promise<(Hold & { readonly isRetried: () => boolean }) | null> {
  const { dependencies } = run;
  if (dependencies === null) return null;
  await run.allowTraffic();
  for (const filter of filters) {
    const first = dependencies.add({ ...filter, times: 1, fault });
    const call = await first.waitForHit(timeoutMs);
    if (call === null) {
      first.end();
      continue;
    }
    const { endpoint, clientPort, inputs } = call;
    const retries = dependencies.add({ endpoint, input: inputs[0], fault });
    return {
      clientPort,
      api: null,
      describe: describing(`a call to ${endpoint}`),
      isRetried: () => retries.hits.length > 0,
      end(fate) {
        for (const rule of [first, retries]) rule.end(fate);
        return Promise.resolve();
      },
    };
  }
  return null;
}
