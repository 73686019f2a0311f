import { formatCount } from "../../../audit/report/text/grammar.ts";
import { formatOffsets } from "../../../audit/report/text/values.ts";
import type { TopicPartitions } from "../../api/types.ts";

/** The text in place of a value that is unknown or does not apply. */
export const UNKNOWN = "–";

const TIME = new Intl.DateTimeFormat("en-GB", { timeStyle: "medium" });
/** Swedish dates have the form of ISO 8601. */
const DATE = new Intl.DateTimeFormat("sv-SE", { dateStyle: "short" });
const COMPACT = new Intl.NumberFormat("en-US", { notation: "compact", maximumFractionDigits: 1 });
/** The range of a JavaScript Date. A producer can set a timestamp outside it. */
const MAX_TIME_MS = 8.64e15;

/** For example "12,345". */
export function formatNumber(value: number | null): string {
  return value === null ? UNKNOWN : formatCount(value);
}

/** For example "0.5" or "12.3K". */
export function formatCompact(value: number | null): string {
  return value === null ? UNKNOWN : COMPACT.format(value);
}

/** The local time of day, such as "14:03:59". */
export function formatTime(timeMs: number): string {
  return TIME.format(timeMs);
}

/** A record's timestamp in local time, such as "2026-01-31 14:03:59.120". */
export function formatTimestamp(timeMs: number): string {
  if (timeMs < 0 || timeMs > MAX_TIME_MS) return String(timeMs);
  return `${DATE.format(timeMs)} ${formatTime(timeMs)}.${String(timeMs % 1000).padStart(3, "0")}`;
}

/** For example "45 s", "3 min 5 s" or "2 h 10 min". */
export function formatDuration(durationMs: number): string {
  const seconds = Math.max(Math.round(durationMs / 1000), 0);
  const minutes = Math.floor(seconds / 60);
  if (minutes === 0) return `${seconds} s`;
  if (minutes >= 60) return `${Math.floor(minutes / 60)} h ${minutes % 60} min`;
  return seconds % 60 === 0 ? `${minutes} min` : `${minutes} min ${seconds % 60} s`;
}

/** For example "orders [0-3, 7], payments [1]". */
export function formatPartitions(topics: readonly TopicPartitions[]): string {
  const texts = topics.map(({ topic, partitions }) => {
    const ranges: { first: number; last: number }[] = [];
    for (const partition of partitions.toSorted((a, b) => a - b)) {
      const range = ranges.at(-1);
      if (range?.last === partition - 1) range.last = partition;
      else ranges.push({ first: partition, last: partition });
    }
    return `${topic} [${formatOffsets(ranges, 20)}]`;
  });
  return texts.length === 0 ? UNKNOWN : texts.join(", ");
}

export function capitalize(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}
