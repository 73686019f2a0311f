/** The values of `holdfast.profile`, and of every option that is named `profile`. */
export const PROFILES = ["durable", "kafka"] as const;
export type Profile = (typeof PROFILES)[number];

/** The values of `holdfast.failure.handling`. `"kafka"` turns on `KAFKA_SWITCHES`. */
export const FAILURE_HANDLINGS = ["holdfast", "kafka"] as const;
export type FailureHandling = (typeof FAILURE_HANDLINGS)[number];

/**
 * The broker configs that each profile stands for. A config that is set explicitly takes precedence.
 * A node without a profile has Kafka's defaults, and Holdfast's failure handling.
 */
export const PROFILE_CONFIGS = {
  durable: {
    "holdfast.failure.handling": "holdfast",
    // A partition with one replica still accepts writes: its min ISR is capped at its replica count.
    "min.insync.replicas": 2,
    "log.flush.interval.messages": 1,
    // With Kafka's 3 seconds, a test would wait for each new consumer group.
    "group.initial.rebalance.delay.ms": 0,
  },
  kafka: { "holdfast.failure.handling": "kafka" },
} as const satisfies Record<Profile, object>;

/**
 * Returns the configs that a profile adds to those that are set explicitly. A flush interval replaces the profile's
 * fsync of every write, which would leave the interval nothing to fsync.
 */
export function profileDefaults(
  profile: Profile,
  explicitKeys: readonly string[],
): ReadonlyMap<string, string> {
  const defaults = new Map(
    Object.entries(PROFILE_CONFIGS[profile]).map(([key, value]) => [key, String(value)]),
  );
  for (const key of explicitKeys) defaults.delete(key);
  if (explicitKeys.includes("log.flush.interval.ms"))
    defaults.delete("log.flush.interval.messages");
  return defaults;
}

/** Returns how the nodes of a profile handle failures. */
export function failureHandlingOf(profile: Profile): FailureHandling {
  return PROFILE_CONFIGS[profile]["holdfast.failure.handling"];
}
