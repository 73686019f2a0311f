import { decompressSync } from "../../../protocol/records/compression.ts";
import { batchBody, iterateBatchRecords } from "../../../protocol/records/record.ts";
import type { AuditSource } from "../../../timeline/source.ts";
import type { QueueFacts } from "../results/non-delivery.ts";
import type { Copy } from "./histories.ts";
import { MAX_DECOMPRESSED_BYTES } from "./identity.ts";

type State = NonNullable<QueueFacts["deadLetter"]>["state"];

/** The headers that name the record of a dead letter (KIP-1191). */
const HEADERS = ["group", "topic", "partition", "offset"].map((name) => `__dlq.errors.${name}`);

/** Finds the dead letters of share groups in the final logs. The brokers write them themselves, so the ledger has none. */
export class DeadLetters {
  readonly #source: AuditSource;
  /** By dead-letter topic and record. */
  readonly #states = new Map<string, Map<string, State>>();

  constructor(source: AuditSource) {
    this.#source = source;
  }

  /** Returns what a dead-letter topic has of a record. The first call for a topic reads its logs. */
  stateOf(topic: string, group: string, { log, offset }: Copy): State {
    const { finalLogs, hasOnlySomeTopics, hasMissingLogs } = this.#source;
    const states = this.#states.getOrInsertComputed(topic, () => this.#read(topic));
    const isWhole = hasOnlySomeTopics !== true && hasMissingLogs !== true;
    const isTrimmed = finalLogs.some((each) => each.topic === topic && each.logStartOffset > 0);
    const state = states.get([group, log.topic, log.partition, offset].join());
    return state ?? (isWhole && !isTrimmed ? "not-written" : "unknown");
  }

  #read(topic: string): Map<string, State> {
    const states = new Map<string, State>();
    for (const log of this.#source.finalLogs.filter((each) => each.topic === topic)) {
      for (const { batch } of log.batches()) {
        const { type, body } = batchBody(batch, 0);
        const records = decompressSync(type, body, MAX_DECOMPRESSED_BYTES);
        for (const { key, value, headers } of iterateBatchRecords(batch, 0, records)) {
          const names = HEADERS.map((name) => headers.find((each) => each.key === name)?.value);
          states.set(names.join(), (key ?? value) === null ? "headers-only" : "copied");
        }
      }
    }
    return states;
  }
}
