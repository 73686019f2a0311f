import type { Deliveries } from "../../../../audit/checks/inputs/deliveries.ts";
import type { Content } from "../../../../audit/checks/evidence/id-matcher.ts";
import type { InputsIn, Visit } from "./sink.ts";

/**
 * The rows that a sink may have had before the run: those of its first read that succeeds. The read before the run fails
 * if the application itself serves a query or creates its table, and that does not show an empty sink.
 */
export class OldRows {
  readonly #deliveries: Pick<Deliveries, "ids" | "isInBaseline">;
  readonly #rows: Content[] = [];
  #isRead = false;
  /**
   * The inputs below this number may have their own outputs among the rows. An output can be ahead of the report that its
   * input is accepted, so this includes the rest of the baseline. Null if the rows were read before the run.
   */
  #earlyCount: number | null = 0;

  constructor(deliveries: Pick<Deliveries, "ids" | "isInBaseline">) {
    this.#deliveries = deliveries;
  }

  /** Never rejects: if this read fails, a later one takes its place. */
  async readBeforeRun(read: (visit: Visit) => Promise<void>): Promise<void> {
    this.#isRead = await read((row) => this.add(row)).then(
      () => true,
      () => false,
    );
    if (this.#isRead) this.#earlyCount = null;
  }

  /** Takes each row of each read. A query that fails has none. */
  add(row: Content): void {
    if (!this.#isRead) this.#rows.push(row);
  }

  /** Call it after each read during the run that has succeeded. */
  endRead(): void {
    const { ids, isInBaseline } = this.#deliveries;
    if (this.#earlyCount !== null && (!this.#isRead || isInBaseline)) this.#earlyCount = ids.length;
    this.#isRead = true;
  }

  /** Returns the inputs whose ids may be from an earlier run. The ids of a late read are new if later inputs came, and it has none of theirs. */
  inputsOf(inputsIn: InputsIn): number[] {
    const inputs = inputsIn(this.#rows);
    const earlyCount = this.#earlyCount;
    if (earlyCount === null || !this.#isRead) return inputs;
    const areNew =
      earlyCount < this.#deliveries.ids.length && inputs.every((input) => input < earlyCount);
    return areNew ? [] : inputs;
  }
}
