/**
 * Kafka's Topic.MAX_NAME_LENGTH. It leaves space for "-" and the partition index in a directory
 * name.
 */
export const MAX_NAME_LENGTH = 249;
const LEGAL_NAME = /^[a-zA-Z0-9._-]*$/;

export const GROUP_METADATA_TOPIC = "__consumer_offsets";
export const TRANSACTION_STATE_TOPIC = "__transaction_state";
export const SHARE_GROUP_STATE_TOPIC = "__share_group_state";
export const CLUSTER_METADATA_TOPIC = "__cluster_metadata";

const INTERNAL_TOPICS: ReadonlySet<string> = new Set([
  GROUP_METADATA_TOPIC,
  TRANSACTION_STATE_TOPIC,
  SHARE_GROUP_STATE_TOPIC,
]);

/** Whether this is one of Kafka's internal topics, such as __consumer_offsets. */
export function isInternalTopic(name: string): boolean {
  return INTERNAL_TOPICS.has(name);
}

/** Validates a topic name. Returns Kafka's error message, or null if the name is valid. */
export function validateTopicName(name: string): string | null {
  const reason = reasonOf(name);
  return reason === null ? null : `Topic name is invalid: ${reason}`;
}

function reasonOf(name: string): string | null {
  if (name === "") return "the empty string is not allowed";
  if (name === "." || name === "..") return `'${name}' is not allowed`;
  if (name.length > MAX_NAME_LENGTH) {
    return `the length of '${name}' is longer than the max allowed length ${MAX_NAME_LENGTH}`;
  }
  if (!LEGAL_NAME.test(name)) {
    return (
      `'${name}' contains one or more characters other than ` +
      "ASCII alphanumerics, '.', '_' and '-'"
    );
  }
  return null;
}

/**
 * Whether the name contains "." or "_". Metric names replace "." with "_", so such topic names can
 * collide.
 */
export function hasCollisionCharacters(name: string): boolean {
  return name.includes(".") || name.includes("_");
}

/** Replaces "." with "_". Two topic names collide if the results are equal. */
export function unifyCollisionCharacters(name: string): string {
  return name.replaceAll(".", "_");
}

/**
 * Returns the distinct names of a subscription, without those that are too long to name a topic. V8
 * hashes very long strings by length alone, so a group that collected them would stall the broker.
 */
export function subscribableNames(names: readonly string[]): Set<string> {
  return new Set(names.filter((name) => name.length <= MAX_NAME_LENGTH));
}
