import { CATALOGUE } from "../../outcomes/catalogue.ts";
import type { RequestTraits } from "../../outcomes/types.ts";
import { TRIGGER_APIS, type TriggerApi } from "../../../faults/model/fault-target.ts";
import { isSteadyApi } from "./survey.ts";

// The keys of an object literal are the ones that its type lists.
const APIS = Object.keys(TRIGGER_APIS) as readonly TriggerApi[];

/**
 * The points that the option `faults` selects. Names of APIs and names of outcomes each limit the points of
 * requests, and a scenario is selected only by its own name.
 */
export class Selection {
  readonly #names: readonly string[] | null;
  readonly #apis: readonly TriggerApi[];
  readonly #outcomes: readonly string[];

  /** Null selects all points. */
  constructor(names: readonly string[] | null) {
    const outcomes = names === null ? new Set() : outcomeNames();
    this.#names = names;
    this.#apis = APIS.filter((api) => names?.includes(api));
    this.#outcomes = names?.filter((name) => outcomes.has(name)) ?? [];
  }

  /** Whether it may select a request that only a routine event reveals. */
  get needsRoutineEvents(): boolean {
    if (this.#apis.length > 0) return !this.#apis.every(isSteadyApi);
    return this.#names === null || this.#outcomes.length > 0;
  }

  has({
    traits,
    outcome,
  }: {
    readonly traits: RequestTraits | null;
    readonly outcome: string;
  }): boolean {
    if (this.#names === null) return true;
    if (traits === null) return this.#names.includes(outcome);
    const apis = this.#apis;
    const outcomes = this.#outcomes;
    if (apis.length + outcomes.length === 0) return false;
    return (
      (apis.length === 0 || apis.includes(traits.api)) &&
      (outcomes.length === 0 || outcomes.includes(outcome))
    );
  }
}

/** Whether this is the name of an API or of an outcome. */
export function isRequestName(name: string): boolean {
  return Object.hasOwn(TRIGGER_APIS, name) || outcomeNames().has(name);
}

function outcomeNames(): Set<string> {
  return new Set(
    Object.values(CATALOGUE)
      .flat()
      .map(({ name }) => name),
  );
}
