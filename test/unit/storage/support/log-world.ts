import type { Logger } from "../../../../src/base/logger.ts";
import { SILENT_LOGGER } from "../../../../src/base/logger.ts";
import { TimerQueue } from "../../../../src/base/timer-queue.ts";
import { batchSizeBytes } from "../../../../src/protocol/records/batch.ts";
import { buildBatch, type NewBatch } from "../../../../src/protocol/records/batch-builder.ts";
import { Log, type LogAppendOptions, type LogOptions } from "../../../../src/storage/log/log.ts";
import { DEFAULT_LOG_CONFIG, type LogConfig } from "../../../../src/storage/segment/log-config.ts";
import { ManualClock } from "../../../support/manual-clock.ts";
import { ScriptedDisk } from "./scripted-disk.ts";

export const CONFIG: LogConfig = {
  ...DEFAULT_LOG_CONFIG,
  segmentBytes: 1_000_000,
  segmentMs: Infinity,
  maxMessageBytes: 1_000_000,
  timestampAfterMaxMs: Infinity,
};

export const DIRECTORY = "/data/topic-0";
export const CLIENT: LogAppendOptions = { leaderEpoch: 0, origin: "client" };

export interface LoggedLine {
  readonly level: string;
  readonly fields: Record<string, unknown>;
  readonly message: string;
}

/**
 * Creates a scripted disk, a manual clock, a recording logger and a function that opens logs on
 * them.
 */
export function logWorld(disk = new ScriptedDisk()) {
  const clock = new ManualClock({ startMs: 1_000 });
  const logged: LoggedLine[] = [];
  const record =
    (level: string) =>
    (fields: object, message: string): void => {
      logged.push({ level, fields: { ...fields }, message });
    };
  const logger: Logger = { ...SILENT_LOGGER, warn: record("warn"), error: record("error") };
  const dependencies = { disk, clock, logger, timers: new TimerQueue(clock) };
  const open = (
    config: Partial<LogConfig> = {},
    options: Partial<Omit<LogOptions, "config">> = {},
  ): Promise<Log> =>
    Log.open(dependencies, { directory: DIRECTORY, ...options, config: { ...CONFIG, ...config } });
  return { disk, clock, logged, dependencies, open };
}

/** Builds a batch of `recordCount` records with values of `valueBytes` bytes. */
export function batchOf(
  recordCount: number,
  valueBytes = 20,
  batch: Partial<NewBatch> = {},
): Buffer {
  return buildBatch({
    timestampMs: 1_800_000_000_000,
    records: Array.from({ length: recordCount }, (_, i) => ({
      key: null,
      value: Buffer.alloc(valueBytes, i + 1),
    })),
    ...batch,
  });
}

/** Reads all written batches of the log from an offset on. */
export async function readAll(log: Log, from = log.logStartOffset, maxBytes = 10_000) {
  const batches: Buffer[] = [];
  let offset = from;
  while (offset < log.writtenEndOffset) {
    const options = { offset, endOffset: log.logEndOffset, maxBytes, minOneBatch: true };
    const { records, nextOffset } = await log.read(options);
    if (records.length === 0) throw new Error(`nothing at offset ${offset}`);
    batches.push(...split(records));
    offset = nextOffset;
  }
  return batches;
}

/** Splits a buffer into its batches. */
export function split(records: Buffer): Buffer[] {
  const batches: Buffer[] = [];
  for (let at = 0; at < records.length; at += batchSizeBytes(records, at)) {
    batches.push(records.subarray(at, at + batchSizeBytes(records, at)));
  }
  return batches;
}

/** Returns a checkpoint file's text without the whitespace-encoded checksum, as Kafka parses it. */
export function checkpointText(content: Buffer): string {
  return content.toString().replace(/[ \t]+\n$/, "\n");
}
