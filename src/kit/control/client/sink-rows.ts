import {
  isDoubted,
  OutputForms,
  type OutputText,
  REFERENCES,
} from "../../../audit/checks/inputs/output-forms.ts";
import type { JudgedIds } from "../../../audit/checks/results/types.ts";
import { ClusterError } from "../../../client/errors.ts";
import type { WaitOptions } from "../api/types.ts";
import { expectedCountOf, type Sends } from "./comparison.ts";
import { distinctOf, type IdTally } from "./id-tally.ts";
import type { Sink } from "./sinks.ts";

const MAX_SHOWN_LENGTH = 200;

/** Learns what the rows of an id in a consumer's sink should be, from the ids that the audit trusts. In doubt, it asks the test. */
export class SinkRows {
  readonly #sink: Sink;
  readonly #sends: Sends;
  /** The number of rows that was last learned. */
  count = 1;
  /** The trusted ids that had fewer rows than others in the last reading, with that number. Their rest may be in flight. */
  #short = new Map<string, number>();

  constructor(sink: Sink, sends: Sends) {
    this.#sink = sink;
    this.#sends = sends;
  }

  /**
   * Returns the number of different rows that each id must have. If the ids differ in it, only those count that were delivered
   * once and met no failed write. Without an audit, all do. It rejects if there are none.
   */
  async learnCount(
    tally: IdTally,
    isFinal: boolean,
    judge: () => Promise<JudgedIds | undefined>,
  ): Promise<number> {
    const { acknowledged } = this.#sends;
    const all = acknowledged.map((id) => [id, distinctOf(tally.copiesOf(id)).length] as const);
    const counts = new Set(all.map(([, count]) => count));
    // While an id has no row at all, the sink is still filling, or has a loss whatever the number is.
    const isFilling = counts.delete(0);
    this.#short.clear();
    if (isFilling && !isFinal) return this.count;
    const disturbed = new Set(counts.size > 1 ? (await judge())?.disturbed : []);
    const trusted = all.filter(([, count], index) => count > 0 && !disturbed.has(index));
    if (trusted.length === 0 && !isFilling) throw this.#askForCount();
    this.count = Math.max(1, ...new Set(trusted.map(([, count]) => count)));
    if (!isFilling) this.#short = new Map(trusted.filter(([, count]) => count < this.count));
    return this.count;
  }

  /** Throws if a trusted id with fewer rows is among those that the wait has given up. */
  checkEven(lost: readonly string[]): void {
    const counts = new Set(lost.flatMap((id) => this.#short.get(id) ?? []));
    if (counts.size > 0) throw this.#askForCount(Math.min(...counts));
  }

  /** Rejects if no id shows the number of rows, or if those of the harmed ids may report a failure. Each id must have its rows. */
  async check(judged: JudgedIds, options: WaitOptions): Promise<void> {
    const { acknowledged: ids, recordsPerSend } = this.#sends;
    if (recordsPerSend === undefined && judged.disturbed.length === ids.length)
      throw this.#askForCount();
    const harmed = new Set(judged.harmed.map((index) => ids[index] ?? ""));
    if (harmed.size === 0 || ids.length - harmed.size < REFERENCES.min) return;
    const outputsOf = await this.#readOutputs(options);
    const early = ids.slice(0, Math.min(judged.harmed[0] ?? 0, REFERENCES.max));
    const references = early.length >= REFERENCES.min ? early : ids.filter((id) => !harmed.has(id));
    const forms = new OutputForms(references.map(outputsOf));
    const deviationsOf = (id: string): string[] =>
      forms.deviationsOf(outputsOf(id), expectedCountOf(id, recordsPerSend ?? this.count));
    const names = new Set([...harmed].flatMap(deviationsOf));
    const deviations = names.size === 0 ? [] : ids.map(deviationsOf);
    const show = (id = "") => outputsOf(id).at(-1)?.join(" ").trim().slice(0, MAX_SHOWN_LENGTH);
    for (const name of names) {
      const positions = [...ids.keys()].filter((at) => deviations[at]?.includes(name));
      if (!isDoubted(new Set(positions), [...ids.keys()], judged)) continue;
      const deviating = positions.map((at) => ids[at]);
      throw new ClusterError(
        "INVALID_STATE",
        `For ${deviating.length} of ${ids.length} ids, ${this.#sink.name} has ${show(deviating[0])} or the like in place of a row such as ${show(references[0])}. ` +
          "Only ids that a fault has harmed have such a row, so it may report a failure, and they may be lost. " +
          "Pass a sink function that returns only the rows that mean success, without a column that a retry changes.",
      );
    }
  }

  async #readOutputs(options: WaitOptions): Promise<(id: string) => OutputText[]> {
    const rows = new Map<string, Map<number, OutputText>>();
    await this.#sink.read(
      ({ ids, checksum, texts = [] }) => {
        for (const id of ids) rows.getOrInsert(id, new Map()).set(checksum, texts);
      },
      { ...options, withTexts: true },
    );
    return (id) => [...(rows.get(id)?.values() ?? [])];
  }

  #askForCount(minCount?: number): ClusterError {
    const { name } = this.#sink;
    const reason =
      minCount === undefined
        ? `each id was delivered again or met a failed write, so none shows how many rows an id has in ${name}`
        : `some ids have ${this.count} different rows in ${name} and others only ${minCount}`;
    return new ClusterError(
      "INVALID_ARGUMENT",
      `The loss of a row could go unnoticed, because ${reason}. ` +
        `Pass recordsPerSend to keepSending(): the number of rows that each id must have, such as ${this.count}, or a function of the id. ` +
        "Pass 1 only if the rows of an id are attempts to write the same row.",
    );
  }
}
