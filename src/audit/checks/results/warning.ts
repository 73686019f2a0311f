import type { FlushConfig } from "../../../base/flush-config.ts";
import type { UnsupportedRequestEvent } from "../../../timeline/run-events.ts";
import type { Coded, Fix } from "./cause.ts";
import type { KnownEntry } from "../../../timeline/known-entry.ts";

/** A producer or consumer whose configs or behaviour could lose or duplicate records, whether or not they did. */
export interface Exposure {
  readonly topics: readonly string[];
  readonly clientIds: readonly string[];
  readonly fix: Fix;
}

interface Topics {
  readonly topics: readonly string[];
}

/** Something that is worth knowing, and does not change the verdict, although a risk of the same code does. src/audit/report/findings/warnings.ts has the words for each code. */
export type CodedWarning = Coded<{
  "acks-below-all": Exposure & { acks: readonly number[] };
  "no-idempotence": Exposure;
  "single-replica": Exposure;
  "min-isr-1": Exposure;
  "no-fsync": Exposure;
  "unclean-election": Exposure;
  "kafkajs-skips-partition": Exposure;
  /** `fix` is null if the sinks show that no redelivery has left a duplicate. */
  redelivery: Omit<Exposure, "fix"> & { count: number; fix: Fix | null };
  /** `pollMs` is the time that a full poll would take. */
  "slow-poll": { group: string; pollMs: number; pollIntervalMs: number };
  /** `partitions` are those of the input whose commits had not resumed by the end, such as "orders-0". */
  "commits-stalled": { group: string; partitions: readonly string[] };
  "unsupported-request": Omit<UnsupportedRequestEvent, "kind">;
  /** `number` is the position of the entry in the option `known`, counted from 1. */
  "unmatched-known": { number: number; entry: KnownEntry };
  /** `count` is the number of `unchecked` inputs that a group has committed past. */
  "committed-without-output": { count: number };
  "idle-during-faults": object;
  "equal-records": Topics;
  "commit-maybe-lost": { group: string };
  "topic-deleted": Topics;
  "records-removed": Topics;
  "configs-unreadable": Topics;
  "flush-ms-ignored": Topics & { flush: FlushConfig };
}>;
