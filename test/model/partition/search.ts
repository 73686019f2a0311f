import { assert, InvariantError } from "../../../src/base/assert.ts";
import { NO_LEADER } from "../../../src/server/metadata/image.ts";
import { electBestLog, isRequired } from "./replication.ts";
import { describeState, initialState, keyOf, logOf, type State } from "./state.ts";
import { type Bounds, brokerIdsOf, type Step, stepsOf } from "./steps.ts";

export interface SearchResult {
  /** The number of distinct states that were checked. */
  readonly stateCount: number;
  /** The violation that the fewest steps lead to, or null if no reachable state has one. */
  readonly counterexample: Counterexample | null;
}

export interface Counterexample {
  readonly violation: string;
  /** Each step in words, with the state after it on a second line. */
  readonly steps: readonly string[];
}

/** The steps that first reached a state, as a list that is linked from the last one. */
interface Path {
  readonly step: Step;
  readonly before: Path | null;
}

/** Visits every state within the bounds, breadth-first, and stops at the first violation. */
export function search(bounds: Bounds): SearchResult {
  const steps = stepsOf(bounds);
  const initial = initialState(brokerIdsOf(bounds));
  const seen = new Set([keyOf(initial)]);
  let frontier: { state: State; path: Path | null }[] = [{ state: initial, path: null }];
  while (frontier.length > 0) {
    const current = frontier;
    frontier = [];
    for (const { state, path } of current) {
      for (const step of steps) {
        try {
          const next = step.apply(state);
          if (next === state || !addIfNew(seen, keyOf(next))) continue;
          checkPromise(next);
          frontier.push({ state: next, path: { step, before: path } });
        } catch (error) {
          if (!(error instanceof InvariantError)) throw error;
          const counterexample = {
            violation: error.message,
            steps: replay(initial, { step, before: path }),
          };
          return { stateCount: seen.size, counterexample };
        }
      }
    }
  }
  return { stateCount: seen.size, counterexample: null };
}

/** Throws InvariantError unless the leader has every committed record, and a healed cluster has or elects one. */
function checkPromise(state: State): void {
  const { partition, fenced, shuttingDown } = state.metadata;
  if (partition.leader !== NO_LEADER) {
    const log = logOf(state, partition.leader);
    assert(
      state.committed.every(
        (record, offset) => log.read(offset) === record || !isRequired(state, offset),
      ),
      "committed-never-lost: the leader has every committed record",
    );
  } else if (fenced.length + shuttingDown.length === 0 && state.offlineId === null) {
    assert(
      electBestLog(state).metadata.partition.leader !== NO_LEADER,
      "a healed cluster elects a leader",
    );
  }
}

function addIfNew(keys: Set<string>, key: string): boolean {
  const { size } = keys;
  return keys.add(key).size > size;
}

/** Takes the steps of a path again, and describes them. */
function replay(initial: State, last: Path): string[] {
  const steps: Step[] = [];
  for (let path: Path | null = last; path !== null; path = path.before) steps.unshift(path.step);
  let state = initial;
  return steps.map(({ sentence, apply }) => {
    try {
      state = apply(state);
      return `${sentence}\n      ${describeState(state)}`;
    } catch {
      // The violation is within this step, which is the last.
      return sentence;
    }
  });
}
