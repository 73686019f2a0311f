// The effect of `flush.ms`, which depends on other configs. The broker's flush timers and every text about them use it.

/** The configs that decide when a log is fsynced. */
export interface FlushConfig {
  /** `flush.messages`, or null for no limit. */
  readonly flushMessages: number | null;
  /** `flush.ms` as it is configured, or null for no limit. */
  readonly flushMs: number | null;
  /** If absent, `flush.ms` does not depend on a scheduler. */
  readonly flushScheduler?: FlushScheduler | undefined;
}

/** Kafka's background task that checks each log's `flush.ms`. */
export interface FlushScheduler {
  /** `log.flush.scheduler.interval.ms`, or null for never, which is the default. */
  readonly intervalMs: number | null;
  /** True on Apache Kafka and with Kafka's failure handling. Otherwise each log has its own timer. */
  readonly isRequired: boolean;
}

/** Converts the value of a flush config to its limit. Kafka writes "no limit" as the max int64, which becomes null. */
export function flushLimitOf(value: string | number | null | undefined): number | null {
  const limit = Number(value ?? Infinity);
  return limit < Number.MAX_SAFE_INTEGER ? limit : null;
}

/** Returns the approximate time from a write to the timed fsync that covers it, or null if there is no such fsync. */
function effectiveFlushMs({ flushMs, flushScheduler }: FlushConfig): number | null {
  if (flushMs === null || flushScheduler?.isRequired !== true) return flushMs;
  const { intervalMs } = flushScheduler;
  return intervalMs === null || intervalMs === 0 ? null : Math.max(flushMs, intervalMs);
}

/** Whether `flush.ms` is set, but never causes an fsync. */
export function isFlushMsIgnored(config: FlushConfig): boolean {
  return (
    config.flushMs !== null && (config.flushMessages === 1 || effectiveFlushMs(config) === null)
  );
}

/**
 * Whether Apache Kafka can fsync later under the same configs, or never. Even a short scheduler interval does not
 * match a log's own timer, because the scheduler first runs after `log.initial.task.delay.ms`.
 */
export function flushesSoonerThanKafka({
  flushMessages,
  flushMs,
  flushScheduler,
}: FlushConfig): boolean {
  return flushMessages !== 1 && flushMs !== null && flushScheduler?.isRequired !== true;
}

/**
 * Returns a clause that says what `flush.ms` does, or null if it is not set. `prefix` selects the names of the topic
 * configs or of the broker configs.
 */
export function describeFlushMs(
  config: FlushConfig,
  prefix: "flush" | "log.flush.interval" = "flush",
): string | null {
  if (config.flushMs === null) return null;
  const subject = `${prefix}.ms=${config.flushMs}`;
  if (config.flushMessages === 1)
    return `${subject} has no effect, because ${prefix}.messages=1 fsyncs every write`;
  const delayMs = effectiveFlushMs(config);
  if (delayMs === null)
    return `${subject} has no effect unless log.flush.scheduler.interval.ms is set, as on Kafka`;
  const { isRequired = false, intervalMs } = config.flushScheduler ?? {};
  const scheduler = isRequired ? ` with log.flush.scheduler.interval.ms=${intervalMs}` : "";
  const start = isRequired ? ", once the broker has run for log.initial.task.delay.ms" : "";
  return `${subject}${scheduler} fsyncs an acknowledged record within about ${delayMs} ms${start}`;
}

/** Formats `flush.ms` for a table, with its effect if that differs. Returns null if it is not set. */
export function formatFlushMs(config: FlushConfig): string | null {
  if (config.flushMs === null) return null;
  if (isFlushMsIgnored(config)) return `${config.flushMs} (no effect)`;
  const delayMs = effectiveFlushMs(config);
  return delayMs === config.flushMs ? String(delayMs) : `${config.flushMs} (${delayMs} in effect)`;
}
