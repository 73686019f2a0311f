// The steps that queue records in a consumer, at the moment at which it learns of an event in its group.
import { ignore } from "../../base/ignore.ts";
import type { FeedControl } from "../model/application.ts";
import type { HeldRequest, TriggerApi } from "../model/fault-target.ts";
import type { Hold, ScenarioRun } from "../model/types.ts";
import { FETCHES, HEARTBEAT_MS, WRITES } from "./steps.ts";

/** The inputs for each partition in the first burst, unless the application is too slow to handle them in `HEARTBEAT_MS`. */
const FIRST_BURST_COUNT = 50;
const MAX_BURST_COUNT = 2_000;
/** How long a client gets to pass the fetched records to the application, before the event begins. */
const HANDOVER_MS = 500;
/**
 * How long a member that has learned of the event waits to join again. In production, it waits for the other members, or
 * for `group.initial.rebalance.delay.ms`. A join within one poll would hide what it does while it has no partitions.
 */
const REJOIN_MS = 1_000;
const JOINS: readonly TriggerApi[] = ["JoinGroup", "ConsumerGroupHeartbeat"];
const POLL_MS = 50;

type Burst = Awaited<ReturnType<FeedControl["send"]>>;

/** An event in the application's groups, of which each member learns from the response to one of its requests. */
export interface GroupEvent {
  /** The APIs of those requests. */
  readonly apis: readonly TriggerApi[];
  /** How long the output stays held after the first such request, in milliseconds. */
  readonly holdMs: number;
  /** Begins the event, once the queue is ready. */
  begin?(): void;
  /** Gets each such request while it is still held. Resolves with whether its response will tell of the event. */
  affects(request: HeldRequest): Promise<boolean>;
  isOver(): boolean;
}

/**
 * Resolves with the size of a burst that is still queued when the application handles an event. If its output can be held,
 * the queue need only outlast the handover. The burst doubles until it does, unless the application handles 1,000 records a second.
 */
export async function chooseBurstCount(run: ScenarioRun, heartbeatMs: number): Promise<number> {
  const { feed, inputCount, output } = run;
  if (inputCount !== undefined || feed === null || output === null) return inputCount ?? 0;
  const isHeld = output.topics.length > 0 || output.hasCallsWithInput;
  const neededMs = HANDOVER_MS + (isHeld ? 0 : heartbeatMs + REJOIN_MS);
  let burst = await sendUnfetched(run, () => feed.sendBurst(FIRST_BURST_COUNT, HEARTBEAT_MS));
  let count = Math.max(1, burst.length);
  while (2 * count <= MAX_BURST_COUNT) {
    const workMs = await timeWork(run, feed, burst, neededMs);
    if (workMs >= neededMs || workMs <= count) break;
    count *= 2;
    burst = await sendUnfetched(run, () => send(run, count));
  }
  run.noteStrength({ inputCount: count });
  return count;
}

/** Lets the application fetch, and resolves with the time until a burst has arrived, or with `maxMs` if it takes longer. */
async function timeWork(
  run: ScenarioRun,
  feed: FeedControl,
  burst: Burst,
  maxMs: number,
): Promise<number> {
  const startMs = run.elapsedMs();
  await run.allowTraffic(HANDOVER_MS / 2);
  while (run.elapsedMs() < startMs + maxMs && !(await run.isCancelled())) {
    if (burst.length > 0 && feed.haveArrived(burst)) return run.elapsedMs() - startMs;
    await run.wait(POLL_MS);
  }
  return maxMs;
}

/**
 * Sends `count` inputs, holds the writes to a sink and the calls for every input, and plays an event. Resolves with the
 * partitions, as `TOPIC-PARTITION`, of which a member had fetched records whose output was absent when it learned of the event.
 *
 * Some clients send nothing while their output waits. So if no member has learned of the event, the hold ends once a heartbeat is due.
 */
export async function playWithQueue(
  run: ScenarioRun,
  event: GroupEvent,
  { count, heartbeatMs }: { readonly count: number; readonly heartbeatMs: number },
): Promise<string[]> {
  const { output, dependencies } = run;
  await sendUnfetched(run, () => send(run, count));
  const calls = output && dependencies?.add({ input: "any", fault: { action: "stall" } });
  const writes: Hold[] = [];
  const holdUntil = async (endMs: () => number, members?: Members): Promise<void> => {
    while (run.elapsedMs() < endMs() && !(await run.isCancelled())) {
      const request = await run.next([...WRITES, ...(members?.apis ?? [])], POLL_MS);
      if (request?.api !== "Produce") await members?.serve(request);
      // The requests of the group would wait behind a write on their own connection.
      else if (output?.topics.includes(request.topic) && !output.carriesCommits(request.clientPort))
        writes.push(await run.keepHeld(request));
      else await run.release(request);
    }
  };
  const beginMs = run.elapsedMs() + HANDOVER_MS;
  await holdUntil(() => beginMs);
  const members = new Members(run, event);
  event.begin?.();
  await holdUntil(() => members.holdEndMs ?? beginMs + heartbeatMs + HANDOVER_MS, members);
  calls?.end("release");
  await Promise.all([...writes.map((each) => each.end("release")), members.serveUntilOver()]);
  return members.queues();
}

/** Plays an event once all input has arrived, and while the feed is paused. */
export async function playWhileIdle(
  run: ScenarioRun,
  event: GroupEvent,
  { heartbeatMs }: { readonly heartbeatMs: number },
): Promise<string[]> {
  const play = () => playWithQueue(run, event, { count: 0, heartbeatMs }).then(ignore);
  await (run.feed?.whileDrained(play) ?? play());
  return [];
}

/** Passes the requests of a group's members during an event, and notes the queues of each when it learns of the event. */
class Members {
  /** When the output may proceed, on the clock of `elapsedMs`. Undefined until a member has learned of the event. */
  holdEndMs: number | undefined;
  readonly apis: readonly TriggerApi[];
  readonly #run: ScenarioRun;
  readonly #event: GroupEvent;
  /** By the connection on which a member has learned of the event. */
  readonly #queues = new Map<number, Promise<readonly string[]>>();
  readonly #joins: Promise<void>[] = [];
  #rejoinMs = 0;

  constructor(run: ScenarioRun, event: GroupEvent) {
    this.#run = run;
    this.#event = event;
    this.apis = [...event.apis, ...JOINS];
  }

  async serve(request: HeldRequest | null): Promise<void> {
    if (request === null) return;
    const run = this.#run;
    const { api, clientPort } = request;
    const isNews = this.#event.apis.includes(api) && (await this.#event.affects(request));
    if (isNews && !this.#queues.has(clientPort)) {
      const queues = run.queuedInputs(clientPort);
      queues.catch(ignore);
      this.#queues.set(clientPort, queues);
      this.holdEndMs ??= run.elapsedMs() + this.#event.holdMs;
      this.#rejoinMs = run.elapsedMs() + REJOIN_MS;
    } else if (JOINS.includes(api) && run.elapsedMs() < this.#rejoinMs) {
      const hold = await run.keepHeld(request);
      this.#joins.push(run.wait(this.#rejoinMs - run.elapsedMs()).then(() => hold.end("release")));
      return;
    }
    await run.release(request);
  }

  async serveUntilOver(): Promise<void> {
    const run = this.#run;
    const isOver = (): boolean => this.#event.isOver() && run.elapsedMs() >= this.#rejoinMs;
    while (!isOver() && !(await run.isCancelled()))
      await this.serve(await run.next(this.apis, POLL_MS));
    await Promise.all([run.allowTraffic(), ...this.#joins]);
  }

  async queues(): Promise<string[]> {
    return [...new Set((await Promise.all(this.#queues.values())).flat())].sort();
  }
}

/** Sends input while the fetches are held, so that it reaches the application at once. Resolves with no inputs if that outlasts `HEARTBEAT_MS`. */
async function sendUnfetched(run: ScenarioRun, sendAll: () => Promise<Burst>): Promise<Burst> {
  await run.next(FETCHES, 0);
  return Promise.race([sendAll(), run.wait(HEARTBEAT_MS).then(() => [])]);
}

async function send({ feed }: ScenarioRun, count: number): Promise<Burst> {
  return (await feed?.send(Array.from({ length: count }, () => null))) ?? [];
}
