import type { BrokerValues } from "./keys.ts";

/** The configs of one share group: its own values within the broker's bounds, or else the broker's defaults. */
export interface ShareGroupConfig {
  readonly assignmentIntervalMs: number;
  readonly heartbeatIntervalMs: number;
  readonly sessionTimeoutMs: number;
  readonly deliveryCountLimit: number;
  readonly maxRecordLocks: number;
  readonly lockDurationMs: number;
  /** `earliest`, `latest`, or `by_duration:` and an ISO 8601 duration. */
  readonly autoOffsetReset: string;
  readonly isReadCommitted: boolean;
  readonly allowsRenew: boolean;
  /** The name of the dead-letter topic, or null if the group has none. */
  readonly deadLetterTopic: string | null;
  /** Whether a dead letter has the key and the value of its record. */
  readonly copiesDeadLetters: boolean;
}

type BoundedKey =
  | "assignment.interval.ms"
  | "heartbeat.interval.ms"
  | "session.timeout.ms"
  | "delivery.count.limit"
  | "partition.max.record.locks"
  | "record.lock.duration.ms";

/** Resolves a share group's configs. The controller has validated `overrides`. */
export function shareGroupConfigOf(
  config: BrokerValues,
  overrides: ReadonlyMap<string, string>,
): ShareGroupConfig {
  const textOf = (key: string): string | undefined => overrides.get(key)?.trim();
  const bounded = (key: BoundedKey): number => {
    const text = textOf(`share.${key}`);
    if (text === undefined) return config[`group.share.${key}`];
    const min = config[`group.share.min.${key}`];
    return Math.min(Math.max(Number(text), min), config[`group.share.max.${key}`]);
  };
  const deadLetterTopic = textOf("errors.deadletterqueue.topic.name") ?? "";
  return {
    assignmentIntervalMs: bounded("assignment.interval.ms"),
    heartbeatIntervalMs: bounded("heartbeat.interval.ms"),
    sessionTimeoutMs: bounded("session.timeout.ms"),
    deliveryCountLimit: bounded("delivery.count.limit"),
    maxRecordLocks: bounded("partition.max.record.locks"),
    lockDurationMs: bounded("record.lock.duration.ms"),
    autoOffsetReset: textOf("share.auto.offset.reset") ?? "latest",
    isReadCommitted: textOf("share.isolation.level") === "read_committed",
    allowsRenew: textOf("share.renew.acknowledge.enable")?.toLowerCase() !== "false",
    deadLetterTopic: deadLetterTopic === "" ? null : deadLetterTopic,
    copiesDeadLetters:
      textOf("errors.deadletterqueue.copy.record.enable")?.toLowerCase() === "true",
  };
}
