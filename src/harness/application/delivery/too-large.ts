import { loadCodec } from "../../../protocol/records/compression.ts";
import { getOrCreate } from "../../checks/evidence/collections.ts";
import type { IdFinder } from "../../checks/evidence/id-matcher.ts";
import { hasRejected, type LowLimit, lowLimitsOf } from "../../checks/evidence/low-limits.ts";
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
  /** The lowered limits at the last pass over the ledger. Each costs one pass. */
  #limits: readonly LowLimit[] = [];

  constructor(dependencies: TooLargeDependencies) {
    this.#dependencies = dependencies;
  }

  read({ kind }: RunEvent): void {
    this.#mayFaultHaveEnded ||= kind === "step-end" || kind === "wait-begin" || kind === "phase";
  }

  async poll(): Promise<void> {
    if (!this.#mayFaultHaveEnded) return;
    this.#mayFaultHaveEnded = false;
    const limits = lowLimitsOf(this.#dependencies.ledger.faults());
    if (limits.length > this.#limits.length) await this.#record(limits);
  }

  /** Searches once more when all ids are known. An application that buffers its stdout reports an id long after its write. */
  async finish(): Promise<void> {
    await this.poll();
    if (this.#limits.length > 0) await this.#record(this.#limits);
  }

  async #record(limits: readonly LowLimit[]): Promise<void> {
    const { timeline, ledger, finderOf } = this.#dependencies;
    this.#limits = limits;
    await loadCodec("zstd");
    // The last write to each topic decides. A write to another one, as of a dead letter, is no retry.
    const rejectedByTopic = new Map<string, Set<number>>();
    readSends(ledger.requests(), (send, records) => {
      const rejected = getOrCreate(rejectedByTopic, send.topic, () => new Set<number>());
      const isRejected = limits.some((limit) => hasRejected(limit, send));
      const mayBeRetry = rejected.size > 0 && send.error !== "MESSAGE_TOO_LARGE";
      if (!isRejected && !mayBeRetry) return;
      const finder = finderOf(send.topic);
      for (const index of records.identities.keys())
        for (const input of finder.find(records.fieldsAt(index)))
          if (isRejected) rejected.add(input);
          else rejected.delete(input);
    });
    const inputs = new Set([...rejectedByTopic.values()].flatMap((each) => [...each]));
    timeline.append({ kind: "inputs-too-large", inputs: [...inputs] });
  }
}
