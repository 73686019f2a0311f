// The steps that hold back the application's output, and wait for a commit that is ahead of it.
import type { EarlyCommit, OutputView } from "./application.ts";
import type { DependencyControl } from "./dependency.ts";
import { COMMIT_WAIT_MS, WRITES } from "./steps.ts";
import type { HeldRequest, HoldFate } from "./target.ts";
import type { Hold, ScenarioRun } from "./types.ts";

/** How long a hold lasts. It outlasts an automatic commit, and a flush that gives up after five seconds. */
export const HOLD_MS = 8_000;
/** The number of writes that may go by in the search for one whose connection carries no commits. */
const MAX_SPARED_WRITES = 8;
const POLL_MS = 50;

const STALL = { action: "stall" } as const;

/**
 * Holds a part of the output, and lets everything else go on: the writes to one partition of a sink, the end of
 * their transaction, or one input's calls to a dependency. Runs `use` with null if no such request comes in time.
 * Afterwards, whatever is still held proceeds.
 */
export async function withHeldOutput<T>(
  run: ScenarioRun,
  timeoutMs: number,
  use: (hold: Hold | null) => Promise<T>,
): Promise<T> {
  const hold = await holdOutput(run, timeoutMs);
  try {
    return await use(hold);
  } finally {
    await hold?.end("release");
  }
}

/** Returns the sentence for a scenario's log that says what was held, and how the hold ended. */
export function describeHold({ subject }: Hold, fate: HoldFate): string {
  return `The application's output was held and then ${fate === "discard" ? "discarded" : "released"}: ${subject}.`;
}

/** Whether the output passes a broker or a relay on its way to a sink. */
export function canHoldOutput({ output, dependencies }: ScenarioRun): boolean {
  return output !== null && output.topics.length + (dependencies?.list().length ?? 0) > 0;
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

/** Lets all requests proceed until the interval of the commits is known, or for `timeoutMs`. A hold must outlast it. */
export async function learnCommitInterval(run: ScenarioRun, timeoutMs: number): Promise<void> {
  const endMs = run.elapsedMs() + timeoutMs;
  while (run.output?.isLearningInterval && run.elapsedMs() < endMs && !(await run.isCancelled()))
    await run.allowTraffic(POLL_MS);
}

/**
 * Gives a sink topic a second leader, if earlier faults have left it only one. A broker serves the requests of a
 * connection in order, so a held write would otherwise hold those to all partitions.
 */
export async function spreadLeaders(run: ScenarioRun): Promise<void> {
  const topics = run.output?.topics ?? [];
  if (topics.length === 0) return;
  const [first, ...others] = (await run.partitions()).filter(({ topic }) => topic === topics[0]);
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
  if (!canHoldOutput(run) || !hasCommitted || commitIntervalMs > COMMIT_WAIT_MS) return null;
  const endMs = run.elapsedMs() + COMMIT_WAIT_MS;
  while (run.elapsedMs() < endMs) {
    // Waiting for writes too keeps the one that follows the commit from slipping through.
    const request = await run.next(["OffsetCommit", "TxnOffsetCommit", ...WRITES], COMMIT_WAIT_MS);
    if (request?.api !== "Produce") return request;
    await run.release(request);
  }
  return null;
}

/** Kills the sender of the commit, or else of the held output, and discards that. */
export async function crashAndDiscard(
  run: ScenarioRun,
  hold: Hold,
  commit: EarlyCommit | null,
): Promise<void> {
  await crashSender(run, commit?.clientPort ?? hold.clientPort, async () => {
    await hold.end("discard");
    run.log(describeHold(hold, "discard"));
  });
}

/**
 * Kills the owner of a connection. An application may exit when its held output times out, so if the owner is not
 * running, this waits for an instance that is, and kills that.
 */
export async function crashSender(
  run: ScenarioRun,
  clientPort: number,
  whileFrozen: () => Promise<void>,
): Promise<void> {
  if (!(await run.crashApplicationAt(clientPort, whileFrozen)))
    await run.crashApplicationAt(null, whileFrozen);
}

async function holdOutput(run: ScenarioRun, timeoutMs: number): Promise<Hold | null> {
  const { output, dependencies } = run;
  if (output === null || !canHoldOutput(run)) return null;
  const write = await holdWrites(run, output, timeoutMs);
  await run.allowTraffic();
  return write ?? (dependencies && holdCalls(dependencies, timeoutMs));
}

async function holdWrites(
  run: ScenarioRun,
  output: OutputView,
  timeoutMs: number,
): Promise<Hold | null> {
  const [topic] = output.topics;
  for (let count = 0; topic !== undefined; count += 1) {
    const write = await run.next(WRITES, timeoutMs, { topic });
    if (write === null) break;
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
  return null;
}

async function holdCalls(dependencies: DependencyControl, timeoutMs: number): Promise<Hold | null> {
  // A protocol that the relay cannot read, such as TLS, may show no id.
  const opaque = dependencies
    .list()
    .flatMap(({ name, protocol }) => (protocol === "tcp" ? { endpoint: name } : []));
  for (const filter of [{ input: "any" } as const, ...opaque.slice(0, 1)]) {
    const first = dependencies.add({ ...filter, times: 1, fault: STALL });
    const call = await first.waitForHit(timeoutMs);
    if (call === null) {
      first.end();
      continue;
    }
    const { endpoint, clientPort, inputs } = call;
    const retries = dependencies.add({ endpoint, input: inputs[0], fault: STALL });
    return {
      clientPort,
      api: null,
      subject: `a call to ${endpoint}`,
      end(fate) {
        for (const rule of [first, retries]) rule.end(fate);
        return Promise.resolve();
      },
    };
  }
  return null;
}
