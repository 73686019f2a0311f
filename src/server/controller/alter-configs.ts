import {
  type ControllerResult,
  apiError,
  type ApiError,
  metadataRecord,
} from "./core/controller.ts";
import { validateClientMetrics } from "./client-metrics.ts";
import { applyConfigChange, type ConfigChange } from "./config-operations.ts";
import { validateGroupConfig } from "./group-configs.ts";
import {
  BROKER_RESOURCE,
  CLIENT_METRICS_RESOURCE,
  type ConfigImage,
  configOf,
  GROUP_RESOURCE,
  type MetadataImage,
  NO_CONFIG,
  NO_LEADER,
  type PartitionImage,
  TOPIC_RESOURCE,
  topicOverrides,
} from "../metadata/image.ts";
import type { PartitionChange } from "./core/partition-change.ts";
import type { Switches } from "../config/switches.ts";
import { fitsOneBatch } from "./core/record-batches.ts";
import { isTopicConfigKey, TOPIC_CONFIGS } from "../config/topic-config-keys.ts";
import type { TopicConfigs } from "../metadata/topic-configs.ts";
import { validateTopicName } from "../../protocol/topic-names.ts";
import { configDenial, type Access } from "../security/acl/access.ts";

/**
 * One resource in an AlterConfigs or IncrementalAlterConfigs request, with the requested change.
 */
export interface AlteredResource {
  readonly resourceType: number;
  readonly resourceName: string;
  readonly change: ConfigChange;
}

export interface AlterConfigsCommand {
  readonly resources: readonly AlteredResource[];
  readonly validateOnly: boolean;
}

/** The controller's own configuration, which config validation needs in addition to the image. */
export interface ConfigValidationContext {
  readonly topicConfigs: TopicConfigs;
  /** Returns the effective value of a broker config as text, or null if it has none. */
  readonly brokerText: (key: string) => string | null;
  /** Returns the default of a list-typed broker config, or null if the key is not a list. */
  readonly brokerListDefault: (key: string) => string | null;
}

/** A resource and all its configs after a valid change. */
interface ConfigUpdate extends Omit<AlteredResource, "change"> {
  readonly next: ConfigImage;
}

/** Kafka's limit on the size of a config value. */
const MAX_VALUE_BYTES = 32_767;
const MIN_INSYNC_REPLICAS = "min.insync.replicas";

/**
 * Handles AlterConfigs and IncrementalAlterConfigs with the errors and messages of Kafka's
 * ConfigurationControlManager. Returns an error or null for each resource. A rejected resource does
 * not affect the others, which change atomically. Checks that only the target broker can make have
 * been done before the request was forwarded.
 */
export function alterConfigs(
  image: MetadataImage,
  { resources, validateOnly }: AlterConfigsCommand,
  rules: ConfigValidationContext,
  access: Access,
): ControllerResult<readonly (ApiError | null)[]> {
  const updates: ConfigUpdate[] = [];
  const response = resources.map((resource) => {
    const denial = configDenial(access, "AlterConfigs", resource);
    if (denial !== null) return apiError(denial);
    const current = configOf(image, resource.resourceType, resource.resourceName);
    const next = applyConfigChange(current, resource.change, (key) =>
      listDefault(resource, key, rules),
    );
    if (next.kind === "rejected") return next.error;
    const error = validateResource(image, resource, next.configs, rules);
    if (error === null) updates.push({ next: next.configs, ...resource });
    return error;
  });
  const records = recordsFor(image, updates, rules.topicConfigs);
  if (!fitsOneBatch(records)) {
    const error = apiError(
      "POLICY_VIOLATION",
      "Unable to perform excessively large batch operation.",
    );
    return { records: [], response: resources.map(() => error) };
  }
  return { records: validateOnly ? [] : records, response };
}

/**
 * Publishes the active controller's static min.insync.replicas, unless the cluster has a value. A
 * controller whose file does not set it leaves the choice to the brokers, whereas Kafka publishes 1.
 */
export function publishControllerMinIsr(
  image: MetadataImage,
  topicConfigs: TopicConfigs,
): ControllerResult<null> {
  const isExplicit = topicConfigs
    .entries(NO_CONFIG)
    .some(({ name, source }) => name === MIN_INSYNC_REPLICAS && source === "staticBroker");
  if (!isExplicit && !topicConfigs.switches.publishesDefaultMinIsr)
    return { records: [], response: null };
  return publishMinIsr(image, topicConfigs.effective(NO_CONFIG)[MIN_INSYNC_REPLICAS], topicConfigs);
}

/**
 * Makes a node's static min.insync.replicas the cluster-wide default, unless there already is one.
 *
 * The controller and the leaders must use one value (rule `strict-min-isr`). With a higher one, the
 * controller would keep a replica in the ELR while the leader commits without it. With a lower one,
 * it would forget replicas that have every committed record. So a node publishes its value before it
 * acts on it: a controller when it becomes active, and a broker before it registers.
 */
export function publishMinIsr(
  image: MetadataImage,
  minIsr: number,
  topicConfigs: TopicConfigs,
): ControllerResult<null> {
  const cluster = { resourceType: BROKER_RESOURCE, resourceName: "" };
  const current = configOf(image, cluster.resourceType, cluster.resourceName);
  if (current.has(MIN_INSYNC_REPLICAS)) return { records: [], response: null };
  const next = new Map([...current, [MIN_INSYNC_REPLICAS, String(minIsr)]]);
  return { records: recordsFor(image, [{ next, ...cluster }], topicConfigs), response: null };
}

function listDefault(
  { resourceType }: AlteredResource,
  key: string,
  { brokerListDefault }: ConfigValidationContext,
): string | null {
  if (resourceType === BROKER_RESOURCE) return brokerListDefault(key);
  if (resourceType !== TOPIC_RESOURCE || !isTopicConfigKey(key)) return null;
  const { type, defaultText } = TOPIC_CONFIGS[key];
  return type.kind === "list" ? defaultText : null;
}

function validateResource(
  image: MetadataImage,
  resource: AlteredResource,
  next: ConfigImage,
  rules: ConfigValidationContext,
): ApiError | null {
  for (const value of next.values()) {
    if (Buffer.byteLength(value) <= MAX_VALUE_BYTES) continue;
    const limit = `it exceeds the maximum value size of ${MAX_VALUE_BYTES} bytes.`;
    return apiError("INVALID_CONFIG", `The configuration value cannot be added because ${limit}`);
  }
  switch (resource.resourceType) {
    case TOPIC_RESOURCE:
      return validateTopicConfig(image, resource.resourceName, next, rules.topicConfigs);
    case BROKER_RESOURCE:
      return validateBrokerConfig(image, resource, next);
    case CLIENT_METRICS_RESOURCE:
      return validateClientMetrics(resource.resourceName, next);
    case GROUP_RESOURCE:
      return validateGroupConfig(resource.resourceName, next, rules.brokerText);
    default:
      return apiError("INVALID_REQUEST", `Unknown resource type ${resource.resourceType}`);
  }
}

function validateTopicConfig(
  image: MetadataImage,
  topic: string,
  next: ConfigImage,
  topicConfigs: TopicConfigs,
): ApiError | null {
  if (topic === "") return apiError("INVALID_REQUEST", "Default topic resources are not allowed.");
  const nameProblem = validateTopicName(topic);
  if (nameProblem !== null) return apiError("INVALID_TOPIC_EXCEPTION", nameProblem);
  const problem = topicConfigs.forImage(image).validate(next);
  if (problem !== null) return apiError("INVALID_CONFIG", problem);
  if (image.topicsByName.has(topic)) return null;
  return apiError("UNKNOWN_TOPIC_OR_PARTITION", `The topic '${topic}' does not exist.`);
}

/**
 * Validates a change to a broker's dynamic config. min.insync.replicas can only be set
 * cluster-wide, because the controller and every leader must use the same value (rule
 * `strict-min-isr`). Once set it cannot be removed, or each broker would fall back to its own
 * static value.
 */
function validateBrokerConfig(
  image: MetadataImage,
  { resourceType, resourceName }: AlteredResource,
  next: ConfigImage,
): ApiError | null {
  const current = configOf(image, resourceType, resourceName).get(MIN_INSYNC_REPLICAS);
  if (resourceName === "" && current !== undefined && !next.has(MIN_INSYNC_REPLICAS)) {
    return minInsyncError("Cluster", "removed");
  }
  if (resourceName === "") return null;
  if (current !== next.get(MIN_INSYNC_REPLICAS)) return minInsyncError("Broker", "altered");
  if (image.brokers.has(Number(resourceName))) return null;
  return apiError("BROKER_ID_NOT_REGISTERED", `No broker with id ${resourceName} found.`);
}

function minInsyncError(level: string, what: string): ApiError {
  return apiError(
    "INVALID_CONFIG",
    `${level}-level min.insync.replicas cannot be ${what} while ELR is enabled.`,
  );
}

function recordsFor(
  image: MetadataImage,
  updates: readonly ConfigUpdate[],
  topicConfigs: TopicConfigs,
): Buffer[] {
  // The new configs in which min ISR changes, by topic name. The empty name is the cluster's.
  const changed = new Map<string, ConfigImage>();
  for (const { resourceType, resourceName, next } of updates) {
    const current = configOf(image, resourceType, resourceName);
    if (current.get(MIN_INSYNC_REPLICAS) !== next.get(MIN_INSYNC_REPLICAS))
      changed.set(resourceName, next);
  }
  const inherited =
    changed.get("")?.get(MIN_INSYNC_REPLICAS) ??
    topicConfigs.forImage(image).effective(NO_CONFIG)[MIN_INSYNC_REPLICAS];
  const minIsrOf = (name: string): number => {
    const own = changed.get(name) ?? topicOverrides(image, name);
    return Number(own.get(MIN_INSYNC_REPLICAS) ?? inherited);
  };
  return [
    ...updates.flatMap((update) => configRecords(image, update)),
    ...[...changed.keys()].flatMap((name) =>
      clearElrRecords(image, name, minIsrOf, topicConfigs.switches),
    ),
  ];
}

function configRecords(
  image: MetadataImage,
  { resourceType, resourceName, next }: ConfigUpdate,
): Buffer[] {
  const current = configOf(image, resourceType, resourceName);
  const record = (name: string, value: string | null): Buffer =>
    metadataRecord("config", { resourceType, resourceName, name, value });
  const set = [...next].filter(([name, value]) => current.get(name) !== value);
  const removed = [...current.keys()].filter((name) => !next.has(name));
  return [
    ...set.map(([name, value]) => record(name, value)),
    ...removed.map((name) => record(name, null)),
  ];
}

/**
 * Clears the ELR of a topic, or of all topics if the name is empty. Its members may lack records that
 * are committed under a new min ISR (rule `strict-min-isr`).
 */
function clearElrRecords(
  image: MetadataImage,
  topicName: string,
  minIsrOf: (topicName: string) => number,
  switches: Switches,
): Buffer[] {
  const clearElr = metadataRecord("clearElr", { topicName });
  const topics =
    topicName === ""
      ? [...image.topicsById.values()]
      : [image.topicsByName.get(topicName) ?? []].flat();
  const restored = topics.flatMap(({ name, topicId, partitions }) => {
    const minIsr = minIsrOf(name);
    return partitions.flatMap((partition) => {
      const kept = candidatesToKeep(partition, minIsr, switches);
      const partitionId = partition.partitionIndex;
      return kept === null
        ? []
        : metadataRecord("partitionChange", { topicId, partitionId, ...kept });
    });
  });
  return [clearElr, ...restored];
}

/**
 * Returns the leader candidates to restore after a ClearElrRecord, or null if there are none.
 *
 * A partition that has no leader, or is below the new min ISR, still cannot commit anything. Its sets
 * remain valid, and may name the only other copies. Kafka forgets them if there is a leader.
 */
function candidatesToKeep(
  { leader, isr, eligibleLeaderReplicas, lastKnownElr, completeReplicas }: PartitionImage,
  minIsr: number,
  switches: Switches,
): PartitionChange | null {
  if (eligibleLeaderReplicas.length + lastKnownElr.length + completeReplicas.length === 0)
    return null;
  if (leader !== NO_LEADER && (isr.length >= minIsr || switches.clearsElrBelowMinIsr)) return null;
  return {
    eligibleLeaderReplicas,
    lastKnownElr,
    ...(completeReplicas.length > 0 && { completeReplicas }),
  };
}
