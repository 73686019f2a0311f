import { isDataEntry, type Entry, type OtherEntry } from "./indexed-history.ts";
import type { DataEntry, KeyLog, Observation } from "./key-log.ts";
import type { OrderCase } from "./report.ts";

/** The last record that a consumer polled from a key, and the operation that polled it. */
interface Position {
  readonly observation: Observation;
  readonly entry: DataEntry;
}

interface Consumer {
  isSubscribed: boolean;
  /**
   * The possible positions for each key. There are two after a transaction that did not succeed,
   * because the client may or may not have rewound.
   */
  readonly positions: Map<string, readonly Position[]>;
}

export interface PollOrderOptions {
  /**
   * Whether `rebalancedKeys` records every assignment change. If so, a subscribed consumer may not
   * skip or rewind at other times.
   */
  readonly rebalancesAreLogged: boolean;
}

/**
 * Finds consumers that skip records or rewind, within one operation or between consecutive
 * operations.
 */
export class PollOrder {
  readonly #options: PollOrderOptions;
  readonly #consumers = new Map<string, Consumer>();

  constructor(options: PollOrderOptions) {
    this.#options = options;
  }

  *errors(entries: readonly Entry[]): Generator<OrderCase> {
    for (const entry of entries) {
      if (isDataEntry(entry)) yield* this.#onPolls(entry);
      else this.#onAssignment(entry);
    }
  }

  #onAssignment({ operation }: OtherEntry): void {
    const { kind, process, outcome } = operation;
    const consumer = this.#consumer(process);
    if (kind === "crash") consumer.positions.clear();
    if (kind === "crash" || outcome === "fail") return;
    consumer.isSubscribed = kind === "subscribe";
    // After an indeterminate assignment, the consumer's positions are unknown.
    const keepsPositions = outcome === "ok" && operation.seeks !== true;
    const kept = new Set(keepsPositions ? operation.keys : []);
    for (const key of consumer.positions.keys()) if (!kept.has(key)) consumer.positions.delete(key);
  }

  *#onPolls(entry: DataEntry): Generator<OrderCase> {
    const { operation } = entry;
    if (operation.kind === "send") return;
    const consumer = this.#consumer(operation.process);
    const rebalanced = new Set(operation.rebalancedKeys);
    for (const key of rebalanced) consumer.positions.delete(key);
    for (const [log, observations] of observationsByLog(entry)) {
      // The history does not say at which record the assignment changed, so any order is possible.
      if (rebalanced.has(log.key)) continue;
      yield* insideErrors(log, observations, entry);
      const [first] = observations;
      const last = observations.at(-1);
      if (first === undefined || last === undefined) continue;
      const before = consumer.positions.get(log.key) ?? [];
      yield* this.#betweenErrors(log, before, { observation: first, entry }, consumer);
      const position = { observation: last, entry };
      if (operation.outcome === "ok") consumer.positions.set(log.key, [position]);
      else if (before[0] !== undefined) consumer.positions.set(log.key, [before[0], position]);
    }
  }

  *#betweenErrors(
    log: KeyLog,
    before: readonly Position[],
    to: Position,
    { isSubscribed }: Consumer,
  ): Generator<OrderCase> {
    const [settled] = before;
    if (settled === undefined) return;
    if (before.some(({ observation }) => log.isNext(observation, to.observation))) return;
    const isRewind = to.observation.offset <= settled.observation.offset;
    yield {
      type: isRewind ? "nonmonotonic-poll" : "poll-skip",
      isTolerated: isSubscribed && !this.#options.rebalancesAreLogged,
      ...jump(log, settled.observation, to.observation),
      operations: [settled.entry.operation, to.entry.operation],
    };
  }

  #consumer(process: string): Consumer {
    let consumer = this.#consumers.get(process);
    if (consumer === undefined) {
      consumer = { isSubscribed: false, positions: new Map() };
      this.#consumers.set(process, consumer);
    }
    return consumer;
  }
}

function* insideErrors(
  log: KeyLog,
  observations: readonly Observation[],
  { operation }: DataEntry,
): Generator<OrderCase> {
  let from: Observation | null = null;
  for (const to of observations) {
    if (from !== null && !log.isNext(from, to)) {
      const type = to.offset <= from.offset ? "int-nonmonotonic-poll" : "int-poll-skip";
      yield { type, isTolerated: false, ...jump(log, from, to), operations: [operation] };
    }
    from = to;
  }
}

function jump(
  log: KeyLog,
  from: Observation,
  to: Observation,
): Pick<OrderCase, "key" | "from" | "to" | "skipped"> {
  const skipped = log.between(from, to).map(({ version }) => version.value);
  return { key: log.key, from: from.offset, to: to.offset, skipped };
}

/** Groups the records of all polls of an operation by key. */
function observationsByLog({ steps }: DataEntry): Map<KeyLog, readonly Observation[]> {
  const byLog = new Map<KeyLog, readonly Observation[]>();
  for (const step of steps) {
    if (step.kind !== "poll") continue;
    const before = byLog.get(step.log);
    byLog.set(
      step.log,
      before === undefined ? step.observations : [...before, ...step.observations],
    );
  }
  return byLog;
}
