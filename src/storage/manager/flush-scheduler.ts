import type { Clock } from "../../base/clock.ts";
import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import type { Log } from "../log/log.ts";
import type { BackgroundTasks } from "./background-tasks.ts";

interface FlushSchedulerDependencies {
  readonly clock: Clock;
  readonly background: BackgroundTasks;
  /** Returns the open logs that have not failed. */
  readonly logs: () => Iterable<Log>;
}

interface FlushSchedulerOptions {
  /** log.flush.scheduler.interval.ms, or null for never. */
  readonly intervalMs: number | null;
  /** log.initial.task.delay.ms */
  readonly initialTaskDelayMs: number;
}

/**
 * Starts the equivalent of Kafka's task `kafka-log-flusher`. Each run fsyncs the logs whose last
 * fsync is at least `scheduledFlushMs` ago. It does not wait for them, so that it keeps a fixed rate.
 */
export function startFlushScheduler(
  { clock, background, logs }: FlushSchedulerDependencies,
  { intervalMs, initialTaskDelayMs }: FlushSchedulerOptions,
): void {
  // Kafka does not repeat a task whose interval is 0.
  if (intervalMs === null || intervalMs === 0) return;
  const inFlight = new Set<Log>();
  const flush = async (log: Log): Promise<void> => {
    inFlight.add(log);
    try {
      await log.flush();
    } catch (error) {
      // The log and its directory have already reported the failure.
      if (!(error instanceof KafkaError)) throw error;
    } finally {
      inFlight.delete(log);
    }
  };
  const run = (): Promise<void> => {
    const nowMs = clock.nowMs();
    for (const log of logs()) {
      const isDue = nowMs - log.lastFlushMs >= log.config.scheduledFlushMs;
      const isDirty = log.flushedEndOffset < log.logEndOffset;
      if (isDue && isDirty && !inFlight.has(log)) background.start(() => flush(log));
    }
    return Promise.resolve();
  };
  background.every(intervalMs, run, initialTaskDelayMs);
}
