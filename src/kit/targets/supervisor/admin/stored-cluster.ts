// Compares what a start requests with what the metadata in its data directory already has.
import { ClusterError } from "../../../../client/errors.ts";
import { APIS } from "../../../../protocol/apis.ts";
import type { PartitionView } from "../../../../server/process/parent.ts";
import type { ClusterSpec, Config, TopicOptions } from "../../../control/api/types.ts";
import type { Admin } from "./admin.ts";
import { describeConfigs } from "./configs.ts";

/** The DescribeConfigs resource of the dynamic defaults of all brokers. */
const CLUSTER_DEFAULTS = { resourceType: 4, resourceName: "", configurationKeys: null };

type StoredConfigs = readonly { readonly name: string; readonly value: string | null }[];

/**
 * Rejects with START_FAILED if a stored topic or a stored cluster-wide config differs from the spec. The stored value
 * would take precedence, and a test would run on a cluster other than the one that it describes. The first start
 * stores `min.insync.replicas`, as in Kafka.
 */
export async function checkStoredCluster(
  admin: Admin,
  partitions: readonly PartitionView[],
  { config = {}, topics = {} }: ClusterSpec,
): Promise<void> {
  // A cluster that has run before has at least its internal topics.
  if (partitions.length === 0) return;
  const { results } = await admin.call(
    APIS.describeConfigs,
    1,
    { resources: [CLUSTER_DEFAULTS] },
    (response) => response.results,
  );
  const differences = configDifferences("the cluster", results[0]?.configs ?? [], config);
  for (const [name, options] of Object.entries(topics)) {
    const stored = partitions.filter(({ topic }) => topic === name);
    if (stored.length === 0) continue;
    const [configs = []] = await describeConfigs(admin, "topic", [name]);
    differences.push(
      ...placementDifferences(`the topic ${name}`, stored, options),
      ...configDifferences(`the topic ${name}`, configs, options.config ?? {}),
    );
  }
  if (differences.length === 0) return;
  throw new ClusterError(
    "START_FAILED",
    `The data directory holds a cluster that differs from the requested one: ${differences.join("; ")}. Choose another ` +
      "directory, or start without these values and change them with kafka-configs.sh or kafka-topics.sh.",
  );
}

function placementDifferences(
  subject: string,
  stored: readonly PartitionView[],
  { partitions, replicationFactor, replicas }: TopicOptions,
): string[] {
  // The order does not count, because moving a leader changes it.
  const idsOf = (ids: readonly number[]): string => ids.toSorted((a, b) => a - b).join(",");
  const differences = stored.flatMap((partition) => [
    ...difference(subject, "partitions", stored.length, partitions),
    ...difference(subject, "replicationFactor", partition.replicas.length, replicationFactor),
    ...difference(subject, "replicas", idsOf(partition.replicas), replicas && idsOf(replicas)),
  ]);
  return [...new Set(differences)];
}

/** A sensitive config has no value that could be compared. */
function configDifferences(subject: string, stored: StoredConfigs, requested: Config): string[] {
  return stored.flatMap(({ name, value }) =>
    value === null ? [] : difference(subject, name, value, requested[name]),
  );
}

function difference(
  subject: string,
  name: string,
  stored: Config[string],
  requested: Config[string] | undefined,
): string[] {
  if (requested === undefined || normalized(stored) === normalized(requested)) return [];
  return [`${subject} has ${name}=${stored}, not ${requested}`];
}

/** A broker reports a value in its own spelling, such as `0.5` for `0.50`, or a list without spaces. */
function normalized(value: Config[string]): string {
  return String(value)
    .split(",")
    .map((item) => (Number.isNaN(Number(item)) ? item.trim().toLowerCase() : Number(item)))
    .join(",");
}
