import { must } from "../../../src/base/assert.ts";
import { randomBelow, type Random, SeededRandom } from "../../../src/base/random.ts";
import { choicesOf } from "./choices.ts";
import type { Fact } from "./history.ts";
import { crashPointsOf } from "./crash-points.ts";
import { newestOf, PowerModel } from "./power-model.ts";
import type { Image, TraceEvent } from "./trace.ts";
import type { Workload } from "./workload.ts";
import { FAULT_WORKLOADS } from "./fault-workloads.ts";
import { JOURNAL_WORKLOADS } from "./journal-workloads.ts";
import { LONG_WORKLOADS } from "./long-workloads.ts";
import { SHORT_WORKLOADS } from "./short-workloads.ts";
import { Interrupted, World } from "./world.ts";

const WORKLOADS: readonly Workload[] = [
  ...SHORT_WORKLOADS,
  ...FAULT_WORKLOADS,
  ...LONG_WORKLOADS,
  ...JOURNAL_WORKLOADS,
];

/** A workload's trace, to be explored from `firstEvent` on. */
export interface Recording {
  readonly name: string;
  readonly seed: number;
  readonly world: World;
  readonly firstEvent: number;
}

/**
 * Name suffix of recordings that crash a workload at a random event and then trace the recovery, so
 * that it can be crashed too.
 */
const AFTER_CRASH = "/crash";
/** Name suffix of recordings that trace the recovery from every crash state of a short workload. */
const RECOVERY = "/recovery";

export function recordingNames(): string[] {
  return WORKLOADS.flatMap(({ name, kind, hasManyRecoveries = false }) => {
    if (kind === "fault") return [name];
    const isSampled = kind === "long" || hasManyRecoveries;
    return [name, `${name}${isSampled ? AFTER_CRASH : RECOVERY}`];
  });
}

/** Returns the workload that a recording runs. */
export function workloadOf(recordingName: string): Workload {
  const name = recordingName.replace(/\/.*/, "");
  const workload = WORKLOADS.find((each) => each.name === name);
  if (workload === undefined) throw new Error(`Unknown workload ${name}`);
  return workload;
}

/** Whether the recording's trace is short enough to explore every state. */
export function isShort(recordingName: string): boolean {
  return workloadOf(recordingName).kind === "short" && !recordingName.endsWith(AFTER_CRASH);
}

/** Whether the name stands for all recoveries of a short workload. */
export function isRecovery(recordingName: string): boolean {
  return recordingName.endsWith(RECOVERY);
}

/** A per-crash-point limit that no short trace reaches. */
const ALL_STATES = 20_000;

/** Returns the max number of states to explore per crash point. */
export function limitOf(recordingName: string): number {
  const { recoveryLimit } = workloadOf(recordingName);
  if (!isShort(recordingName)) return 60;
  return (isRecovery(recordingName) ? recoveryLimit : undefined) ?? ALL_STATES;
}

/** Whether the recording must be explored exhaustively. */
export function isToBeExhausted(recordingName: string): boolean {
  return limitOf(recordingName) === ALL_STATES;
}

/**
 * Runs a workload and yields its recording. For a "/recovery" name, yields one recording for every
 * recovery.
 *
 * With seed 0, disk calls complete in order. Other seeds shuffle concurrent calls. The seed also
 * selects the crashes.
 */
export async function* record(name: string, seed: number): AsyncGenerator<Recording> {
  const workload = workloadOf(name);
  if (isRecovery(name)) {
    yield* recoveries(workload, name);
  } else if (name.endsWith(AFTER_CRASH)) {
    yield { name, seed, ...(await runWithCrashes(workload, seed)) };
  } else {
    yield { name, seed, world: await firstRun(workload, seed, Infinity), firstEvent: 0 };
  }
}

async function firstRun(workload: Workload, seed: number, stopAt: number): Promise<World> {
  const world = await worldOf(workload, seed);
  world.stopAt = stopAt;
  await unlessInterrupted(workload.script(world));
  return world;
}

/** Creates the world for a workload. Everything that its `prepare` step wrote is durable. */
async function worldOf(workload: Workload, seed: number): Promise<World> {
  const { setup, prepare, corrupt, corruptBatch } = workload;
  const random = scheduleOf(seed);
  if (prepare === undefined) return new World(setup, { random });
  const world = new World(setup, { random: null });
  await prepare(world);
  const { events } = world.trace;
  const model = modelAfter(world.base, events);
  const corruptions: Fact[] =
    corruptBatch === undefined ? [] : [{ kind: "corrupted", ...corruptBatch }];
  const facts = [...factsOf(events), { kind: "crash", of: "power" } as const, ...corruptions];
  const prepared = model.image(model.pending, newestOf(model.pending));
  const image = corrupt === undefined ? prepared : corrupt(prepared);
  return new World(setup, { random, after: { image, facts } });
}

/**
 * Yields the recovery from each crash state of a short workload, after a power loss and after a
 * process crash.
 */
async function* recoveries(workload: Workload, name: string): AsyncGenerator<Recording> {
  const limit = limitOf(name);
  const world = await firstRun(workload, 0, Infinity);
  const known = new Set<string>();
  let seed = -1;
  for (const { at, facts, states } of crashPointsOf(
    { name, seed: 0, world, firstEvent: 0 },
    limit,
  )) {
    for (const state of states) {
      if (state.crash === "process") continue;
      // The same image can recur with different guarantees, so the number of facts is part of the
      // key.
      const key = `${state.key} ${facts.length}`;
      if (known.has(key)) continue;
      known.add(key);
      seed += 1;
      const image = state.image();
      const crash: Fact = { kind: "crash", of: "power" };
      const after = { image, facts: [...world.earlierFacts, ...facts, crash] };
      const next = new World(workload.setup, { random: null, after });
      await recoveryOf(next, workload);
      yield { name, seed, world: next, firstEvent: 0 };
    }
    seed += 1;
    const killed = await firstRun(workload, 0, at + 1);
    killed.stopAt = Infinity;
    killed.kill();
    const firstEvent = killed.trace.events.length;
    await recoveryOf(killed, workload);
    yield { name, seed, world: killed, firstEvent };
  }
}

/** Recovers and then appends enough to overwrite the positions of batches that recovery removed. */
async function recoveryOf(world: World, workload: Workload): Promise<void> {
  const { batchValueBytes = 60, prepare } = workload;
  await world.start();
  // The crash may have come before the first log was created.
  if (prepare === undefined && world.logs.length === 0) await world.create("t");
  for (const { id } of world.logs) {
    world.append(id, { isIdempotent: true, valueBytes: batchValueBytes });
    world.append(id, { valueBytes: batchValueBytes });
  }
  await world.settle();
}

/**
 * Crashes a workload one to three times, each at a random event of the previous run. Only the last
 * run is explored.
 */
async function runWithCrashes(
  workload: Workload,
  seed: number,
): Promise<Pick<Recording, "world" | "firstEvent">> {
  const random = new SeededRandom(`${workload.name} ${seed}`);
  let world = await firstRun(workload, seed, Infinity);
  let firstEvent = 0;
  const crashCount = must([1, 1, 1, 2, 2, 3][randomBelow(random, 6)], "the index must be below 6");
  for (let crash = 0; crash < crashCount; crash += 1) {
    const eventCount = world.trace.events.length - firstEvent;
    const at = firstEvent + randomBelow(random, eventCount + 1);
    if (crash === 0 && randomBelow(random, 4) === 0) {
      // Rerun up to that event and kill the process, so that the next one finds the page cache
      // intact.
      world = await firstRun(workload, seed, at);
      world.stopAt = Infinity;
      world.kill();
      firstEvent = world.trace.events.length;
    } else {
      world = afterPowerLoss(workload, world, at, random);
      firstEvent = 0;
    }
    await runAfterCrash(world, random);
  }
  return { world, firstEvent };
}

function afterPowerLoss(
  workload: Workload,
  world: World,
  eventCount: number,
  random: Random,
): World {
  const events = world.trace.events.slice(0, eventCount);
  const model = modelAfter(world.base, events);
  const { pending } = model;
  const choices = [...choicesOf(pending, { limit: 60, random, newest: null }).choices];
  const choice = must(
    choices[randomBelow(random, choices.length)],
    "at least one choice must exist",
  );
  const crash: Fact = { kind: "crash", of: "power" };
  const image = model.image(pending, choice);
  return new World(workload.setup, {
    random: scheduleOf(randomBelow(random, 3)),
    after: { image, facts: [...world.earlierFacts, ...factsOf(events), crash] },
  });
}

function modelAfter(base: Image, events: readonly TraceEvent[]): PowerModel {
  const model = new PowerModel(base);
  for (const [at, event] of events.entries()) model.apply(event, at);
  return model;
}

function factsOf(events: readonly TraceEvent[]): Fact[] {
  return events.flatMap((event) => (event.kind === "fact" ? [event.fact] : []));
}

/** Starts the node, appends to all logs, and sometimes shuts down cleanly. */
async function runAfterCrash(world: World, random: Random): Promise<void> {
  await world.start();
  for (const { id } of world.logs) {
    world.append(id, { isIdempotent: true });
    await world.steps(randomBelow(random, 4));
    world.append(id, { valueBytes: 200 });
  }
  await world.settle();
  if (randomBelow(random, 3) !== 0) return;
  await world.stop();
  if (randomBelow(random, 2) === 0) await world.start();
}

function scheduleOf(seed: number): Random | null {
  return seed === 0 ? null : new SeededRandom(`schedule ${seed}`);
}

async function unlessInterrupted(script: Promise<void>): Promise<void> {
  try {
    await script;
  } catch (error) {
    if (!(error instanceof Interrupted)) throw error;
  }
}
