import { IdMatcher } from "../../../checks/evidence/id-matcher.ts";
import type { EventSink } from "../../../timeline/writer.ts";

/** The position at which an input was accepted. `Delivery` in src/harness/timeline/observations.ts defines the fields. */
export interface Receipt {
  readonly lane: number;
  readonly offset?: number;
}

/**
 * Fed ids have 14 digits and start with 3 to 9. They differ from timestamps in any common unit, and stay exact
 * in JSON encoders that print only 14 significant digits of a double, as Lua's does.
 */
export const FIRST_FED_ID = { min: 3e13, max: 9e13 };

/** The distinct accepted ids in the order of acceptance, and the search for them in a text. */
export class AcceptedIds {
  readonly ids: string[] = [];
  readonly acceptedMs: number[] = [];
  readonly lanes: number[] = [];
  readonly offsets: number[] = [];
  readonly #matcher: IdMatcher;

  readonly #timeline: EventSink;

  constructor(origin: "fed" | "reported", timeline: EventSink) {
    this.#timeline = timeline;
    this.#matcher = new IdMatcher(origin);
  }

  /** Adds an id, unless it is empty or known. */
  add(id: string, timeMs: number, { lane, offset }: Receipt): void {
    if (!this.#matcher.add(id)) return;
    this.#timeline.append({ kind: "input", id, partition: lane, offset });
    this.ids.push(id);
    this.acceptedMs.push(timeMs);
    this.lanes.push(lane);
    if (offset !== undefined) this.offsets.push(offset);
  }

  /** Returns the distinct indexes of the ids that are whole tokens of `text`, in the order of the text. */
  find(text: string): readonly number[] {
    return this.#matcher.find(text);
  }
}
