import { SeededRandom } from "../../../src/base/random.ts";
import { choicesOf } from "./choices.ts";
import { type Fact, History } from "./history.ts";
import { imageKey } from "./image.ts";
import { type Choice, type Pending, PowerModel } from "./power-model.ts";
import type { Recording } from "./recordings.ts";
import type { Image, TraceEvent } from "./trace.ts";

/** One crash state: the disk contents that a restarting node would find. */
export interface CrashState {
  readonly id: string;
  /** The image's key (see image.ts). */
  readonly key: string;
  readonly image: () => Image;
  readonly crash: "process" | "power";
}

/**
 * The point right after one trace event, with the states that a crash there can leave and the
 * guarantees given so far.
 */
export interface CrashPoint {
  readonly at: number;
  readonly event: TraceEvent;
  /** The history up to this point. The object is updated in place for the next crash point. */
  readonly history: History;
  /** The facts of this run so far, excluding those of runs before an earlier crash. */
  readonly facts: readonly Fact[];
  /** Whether `states` covers all possible states. */
  readonly isExhaustive: boolean;
  readonly states: Iterable<CrashState>;
}

/**
 * Yields the crash points of a recording that add a new state or guarantee. Consume each before
 * requesting the next.
 */
export function* crashPointsOf(recording: Recording, limit: number): Generator<CrashPoint> {
  const { name, seed, world } = recording;
  const model = new PowerModel(world.base);
  const history = new History();
  const facts: Fact[] = [];
  for (const fact of world.earlierFacts) history.apply(fact);
  let isFirst = true;
  for (const [at, event] of world.trace.events.entries()) {
    const isOurs = at >= recording.firstEvent;
    const parts = isOurs ? [...partsOfWrite(model, event, at)] : [];
    model.apply(event, at);
    if (event.kind === "fact") {
      history.apply(event.fact);
      facts.push(event.fact);
    }
    if (!isOurs || !isRelevant(event)) continue;
    const { pending } = model;
    const random = new SeededRandom(`${name} ${seed} ${at}`);
    // After a new guarantee, or at the first crash point, all states must be checked, not only the
    // new ones.
    const newest = event.kind === "fact" || isFirst ? null : at;
    isFirst = false;
    const { isExhaustive, choices } = choicesOf(pending, { limit, random, newest });
    const states = statesAt(at, parts, model, pending, choices);
    yield { at, event, history, facts, isExhaustive, states };
  }
}

/**
 * Whether a crash after this event needs checking. An fsync adds no new state, and some facts add
 * no guarantee.
 */
function isRelevant(event: TraceEvent): boolean {
  if (["datasync", "syncDir", "failed-sync"].includes(event.kind)) return false;
  if (event.kind !== "fact") return true;
  return !["created", "appended", "proposed", "starting"].includes(event.fact.kind);
}

function* statesAt(
  at: number,
  parts: readonly CrashState[],
  model: PowerModel,
  pending: Pending,
  choices: Iterable<Choice>,
): Generator<CrashState> {
  yield* parts;
  let index = 0;
  for (const choice of choices) {
    const key = model.key(pending, choice);
    const image = (): Image => model.image(pending, choice);
    yield { id: `${at}.${index}`, key, image, crash: "power" };
    // The first choice keeps everything. That is also the state after a process crash, where more
    // must survive.
    if (index === 0) yield { id: `${at}.k`, key, image, crash: "process" };
    index += 1;
  }
}

/** Yields the states in which the process crashed partway through a write. */
function* partsOfWrite(model: PowerModel, event: TraceEvent, at: number): Generator<CrashState> {
  if (event.kind !== "write") return;
  const { length } = event.bytes;
  const byteCounts = new Set([1, 61, Math.floor(length / 2), length - 1, 4096]);
  for (const byteCount of byteCounts) {
    if (byteCount <= 0 || byteCount >= length) continue;
    const image = model.imageDuring(event, byteCount);
    yield { id: `${at}.w${byteCount}`, key: imageKey(image), image: () => image, crash: "process" };
  }
}
