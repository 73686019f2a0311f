// The steps that queue records in a consumer, at the moment at which it learns of an event in its group.
import type { HeldRequest, TriggerApi } from "../model/fault-target.ts";
import type { Hold, ScenarioRun } from "../model/types.ts";
import { FETCHES, HEARTBEAT_MS, WRITES } from "./steps.ts";

/** The inputs for each partition in the first burst, unless the application is too slow to handle them in `HEARTBEAT_MS`. */
const FIRST_BURST_COUNT = 50;
/** A burst that leaves no queue is followed by one that is this much larger, up to a poll's worth of records. */
const GROWTH = { factor: 4, maxCount: 500 };
/** How long a burst must keep the application busy to count as a queue. */
const QUEUE_MS = 500;
/** How long a client gets to pass the fetched records to the application, before it learns of the event. */
const HANDOVER_MS = 300;
/** How long the output stays held if no member has learned of the event. Some clients send nothing while their output waits. */
const BLOCKED_MS = 1_000;
/**
 * How long a member that has learned of the event waits to join again. In production, it waits for the other members, or
 * for `group.initial.rebalance.delay.ms`. A join within one poll would hide what it does while it has no partitions.
 */
const REJOIN_MS = 1_000;
const JOINS: readonly TriggerApi[] = ["JoinGroup", "ConsumerGroupHeartbeat"];
const POLL_MS = 50;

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

/** Resolves with the size of a burst that keeps the application busy, or with the largest size if none does. */
export async function chooseBurstCount(run: ScenarioRun): Promise<number> {
  const { feed, inputCount } = run;
  if (inputCount !== undefined || feed === null || run.output === null) return inputCount ?? 0;
  const leavesQueue = async (): Promise<boolean> => {
    await run.allowTraffic(QUEUE_MS);
    return (await run.queuedInputs(null)).length > 0 || (await run.isCancelled());
  };
  const first = await sendUnfetched(run, () => feed.sendBurst(FIRST_BURST_COUNT, HEARTBEAT_MS));
  let count = Math.max(1, first?.length ?? GROWTH.maxCount);
  while (!(await leavesQueue()) && count * GROWTH.factor <= GROWTH.maxCount) {
    count *= GROWTH.factor;
    await sendUnfetched(run, () => send(run, count));
  }
  run.noteStrength({ inputCount: count });
  return count;
}

/**
 * Plays an event with `count` inputs queued in the application. Resolves with the partitions, as `TOPIC-PARTITION`, of which
 * a member had fetched records whose output was still absent when it learned of the event.
 *
 * The fetches stay held until a request is about to bring the news, so even a short queue is there at that moment.
 * `heartbeatMs` limits that wait, because some clients send no heartbeat while they wait for a fetch.
 */
export async function playWithQueue(
  run: ScenarioRun,
  event: GroupEvent,
  { count, heartbeatMs }: { readonly count: number; readonly heartbeatMs: number },
): Promise<string[]> {
  await sendUnfetched(run, () => send(run, count));
  event.begin?.();
  const fetches: Hold[] = [];
  for (const endMs = run.elapsedMs() + heartbeatMs; run.elapsedMs() < endMs;) {
    const request = await run.next([...FETCHES, ...event.apis], Math.ceil(endMs - run.elapsedMs()));
    if (request?.api !== "Fetch") break;
    fetches.push(await run.keepHeld(request));
  }
  // From now on the brokers hold the writes, so the first one cannot slip through.
  await run.next([...WRITES, ...event.apis], 0);
  // A fetch of a topic without input is served only after its long poll, so the event does not wait for it.
  void Promise.allSettled(fetches.map((each) => each.end("release")));
  return playBehindOutput(run, event);
}

/** Holds the writes to a sink and the calls for every input, and lets the members' requests bring the news. */
async function playBehindOutput(run: ScenarioRun, event: GroupEvent): Promise<string[]> {
  const { output, dependencies } = run;
  const calls = output && dependencies?.add({ input: "any", fault: { action: "stall" } });
  const writes: Hold[] = [];
  const members = new Members(run, event);
  await run.wait(HANDOVER_MS);
  const blockedMs = run.elapsedMs() + BLOCKED_MS;
  const endMs = (): number =>
    members.firstNewsMs === undefined ? blockedMs : members.firstNewsMs + event.holdMs;
  while (run.elapsedMs() < endMs() && !(await run.isCancelled())) {
    const request = await run.next([...WRITES, ...members.apis], POLL_MS);
    if (request?.api !== "Produce") await members.serve(request);
    // The requests of the group would wait behind a write on their own connection.
    else if (output?.topics.includes(request.topic) && !output.carriesCommits(request.clientPort))
      writes.push(await run.keepHeld(request));
    else await run.release(request);
  }
  calls?.end("release");
  await Promise.all([...writes.map((each) => each.end("release")), members.serveUntilOver()]);
  return members.queues();
}

/** Passes the requests of a group's members during an event, and notes the queues of each when it learns of the event. */
class Members {
  /** When a member first learned of the event, on the clock of `elapsedMs`. */
  firstNewsMs: number | undefined;
  readonly apis: readonly TriggerApi[];
  readonly #run: ScenarioRun;
  readonly #event: GroupEvent;
  /** By the connection that has brought the news. */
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
      this.#queues.set(clientPort, run.queuedInputs(clientPort));
      this.firstNewsMs ??= run.elapsedMs();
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

/** Sends input while the fetches are held, so that it reaches the application at once. Resolves with undefined if that takes long. */
async function sendUnfetched<T>(
  run: ScenarioRun,
  sendAll: () => Promise<T>,
): Promise<T | undefined> {
  await run.next(FETCHES, 0);
  return Promise.race([sendAll(), run.wait(HEARTBEAT_MS).then(() => undefined)]);
}

async function send({ feed }: ScenarioRun, count: number): Promise<void> {
  await feed?.send(Array.from({ length: count }, () => null));
}
