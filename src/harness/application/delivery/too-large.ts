import { loadCodec } from "../../../protocol/records/compression.ts";
import type { IdFinder } from "../../checks/evidence/id-matcher.ts";
import { hasRejected, lowLimitsOf } from "../../checks/evidence/low-limits.ts";
import { readSends } from "../../checks/evidence/sends.ts";
import type { RunEvent } from "../../timeline/run-events.ts";
import type { LiveLedger } from "../../timeline/open.ts";
import type { EventReader, EventSink } from "../../timeline/writer.ts";

export interface TooLargeDependencies {
  readonly timeline: EventSink;
  readonly ledger: LiveLedger;
  readonly finderOf: (topic: string) => IdFinder;
}

/** Records which inputs a fault has made too large, so that the run does not wait for them. Only the ledger has their ids. */
export class TooLargeRecorder implements EventReader {
  readonly #dependencies: TooLargeDependencies;
  #mayFaultHaveEnded = false;
  /** The number of lowered limits at the last pass over the ledger. Each costs one pass. */
  #limitCount = 0;

  constructor(dependencies: TooLargeDependencies) {
    this.#dependencies = dependencies;
  }

  read({ kind }: RunEvent): void {
    this.#mayFaultHaveEnded ||= kind === "step-end" || kind === "wait-begin" || kind === "phase";
  }

  async poll(): Promise<void> {
    if (!this.#mayFaultHaveEnded) return;
    this.#mayFaultHaveEnded = false;
    const { timeline, ledger, finderOf } = this.#dependencies;
    const limits = lowLimitsOf(ledger.faults());
    if (limits.length === this.#limitCount) return;
    this.#limitCount = limits.length;
    await loadCodec("zstd");
    const inputs = new Set<number>();
    readSends(ledger.requests(), (send, records) => {
      if (!limits.some((limit) => hasRejected(limit, send))) return;
      const finder = finderOf(send.topic);
      for (const index of records.identities.keys())
        for (const input of finder.find(records.fieldsAt(index))) inputs.add(input);
    });
    timeline.append({ kind: "inputs-too-large", inputs: [...inputs] });
  }
}
