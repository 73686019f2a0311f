import type { FlushConfig } from "../../../base/flush-config.ts";
import type { UnsupportedRequestEvent } from "../../../timeline/run-events.ts";
import type { Coded, Fix } from "./cause.ts";
import type { ProducerRisk } from "./risk.ts";
import type { KnownEntry } from "../../../timeline/known-entry.ts";

/** A producer or consumer whose configs or behaviour could lose or duplicate records, whether or not they did. */
export interface Exposure {
  /** Its topics. */
  readonly subjects: readonly string[];
  readonly clientIds: readonly string[];
  readonly fix: Fix;
}

interface Topics {
  readonly topics: readonly string[];
}

/** Something that is worth knowing, and does not change the verdict. src/audit/report/findings/warnings.ts has the words for each code. */
export type CodedWarning = ProducerRisk | OtherWarning;

export type OtherWarning = Coded<{
  "no-idempotence": Exposure;
  "no-fsync": Exposure;
  /** `fix` is null if the sinks show that no redelivery has left a duplicate. */
  redelivery: Omit<Exposure, "fix"> & { count: number; fix: Fix | null };
  /** `pollMs` is the time that a full poll would take. */
  "slow-poll": { group: string; pollMs: number; pollIntervalMs: number };
  /** `partitions` are those of the input whose commits had not resumed by the end, such as "orders-0". */
  "commits-stalled": { group: string; partitions: readonly string[] };
  "unsupported-request": Omit<UnsupportedRequestEvent, "kind">;
  /** `number` is the position of the entry in the option `known`, counted from 1. */
  "unmatched-known": { number: number; entry: KnownEntry };
  "unmatched-allow": { entry: string };
  "idle-during-faults": object;
  "equal-records": Topics;
  "commit-maybe-lost": { group: string };
  "topic-deleted": Topics;
  "records-removed": Topics;
  "configs-unreadable": Topics;
  "flush-ms-ignored": Topics & { flush: FlushConfig };
}>;
