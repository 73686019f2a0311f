import { crc32c } from "../../base/crc32c.ts";
import type { NewRecord } from "../../protocol/records/batch-builder.ts";
import { checkHistory } from "../checker/check.ts";
import type { Operation, PolledRecord } from "../checker/operation.ts";
import { describeCase, ERROR_TYPES, type ErrorType, type Report } from "../checker/report.ts";
import type { CheckResult } from "../runtime/check-result.ts";

/** Max number of history errors that one run reports. */
const MAX_CASES = 10;
/** Errors that are wrong even in a run that may lose acknowledged records. */
const NEVER_TOLERATED: ReadonlySet<ErrorType> = new Set<ErrorType>([
  "no-phantom-records",
  "G1a",
  "records-unaltered",
  "unique-producer-ids",
]);

/** The process name of the consumer that reads everything at the end of a run. */
export const FINAL_READER = "last";

/** A record that a broker acknowledged to its producer. */
export interface AckedRecord {
  /** The partition, as `topic-0`. */
  readonly key: string;
  readonly value: string;
  readonly offset: number;
  readonly acks: -1 | 1;
  readonly producer: string;
  readonly ackedMs: number;
  /** The broker that acknowledged the record. */
  readonly brokerId: number;
  readonly valueBytes: number;
}

/**
 * Records the clients' operations in the format of the history checker, and the acknowledged
 * records.
 */
export class HistoryRecorder {
  readonly operations: Operation[] = [];
  readonly acked: AckedRecord[] = [];
  /** Number of operations by kind and outcome, with keys such as `send ok`. */
  readonly counts = new Map<string, number>();
  ackedOperationCount = 0;

  add(operation: Operation): void {
    this.operations.push(operation);
    const kind = `${operation.kind} ${operation.outcome}`;
    this.counts.set(kind, (this.counts.get(kind) ?? 0) + 1);
  }

  onAcked(records: readonly AckedRecord[]): void {
    this.ackedOperationCount += 1;
    this.acked.push(...records);
  }

  /** The records that a process polled from a partition, in order. */
  polledBy(process: string, key: string): readonly PolledRecord[] {
    return this.operations.flatMap((operation) =>
      operation.kind === "poll" && operation.process === process
        ? operation.steps.flatMap((step) => (step.key === key ? step.records : []))
        : [],
    );
  }

  /** The acknowledged records of these partitions that the final reader did not find. */
  lost(keys: readonly string[]): readonly AckedRecord[] {
    return keys.flatMap((key) => {
      const found = new Set(this.polledBy(FINAL_READER, key).map(({ value }) => value));
      return this.acked.filter((record) => record.key === key && !found.has(record.value));
    });
  }

  /**
   * Runs the history checker and reports its errors as findings. Call it after the final reader has
   * finished.
   */
  check(result: CheckResult, { mayLose }: { readonly mayLose: boolean }): Report {
    const report = checkHistory(this.operations, {
      finalReader: FINAL_READER,
      alsoTolerated: mayLose ? ERROR_TYPES.filter((type) => !NEVER_TOLERATED.has(type)) : [],
    });
    const errors = [...report.cases.values()].flat().filter(({ isTolerated }) => !isTolerated);
    for (const error of errors.slice(0, MAX_CASES)) result.report("history", describeCase(error));
    return report;
  }
}

/**
 * Identifies a record in the history. `value` is the unique text before the first space of the
 * record's value (the rest is filler), and `digest` covers every byte and the timestamp.
 */
export function identify(record: Required<NewRecord>): {
  readonly value: string;
  readonly digest: string;
} {
  const { key, value, headers, timestamp } = record;
  const parts = [
    key,
    value,
    ...headers.flatMap((header) => [Buffer.from(header.key), header.value]),
  ];
  const checksums = parts.map((bytes) =>
    bytes === null ? "null" : `${bytes.length}:${crc32c(bytes)}`,
  );
  const end = value?.indexOf(" ") ?? -1;
  return {
    value: value?.toString("latin1", 0, end < 0 ? value.length : end) ?? "",
    digest: `${timestamp} ${checksums.join(" ")}`,
  };
}
