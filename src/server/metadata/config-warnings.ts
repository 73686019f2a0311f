import { must } from "../../base/assert.ts";
import { hasAuthorizer } from "../config/keys-authorizer.ts";
import type { BrokerConfig, BrokerValues } from "../config/keys.ts";
import { clusterOverrides, type MetadataImage } from "./image.ts";
import type { MetadataDelta } from "./image-builder.ts";
import {
  GROUP_METADATA_TOPIC,
  SHARE_GROUP_STATE_TOPIC,
  TRANSACTION_STATE_TOPIC,
} from "../../protocol/topic-names.ts";

const INTERNAL_TOPICS = [
  [GROUP_METADATA_TOPIC, "offsets.topic.replication.factor"],
  [TRANSACTION_STATE_TOPIC, "transaction.state.log.replication.factor"],
  [SHARE_GROUP_STATE_TOPIC, "share.coordinator.state.topic.replication.factor"],
] as const;

/** Returns the startup warnings for a broker whose config and cluster metadata do not fit together. */
export function configWarningsOf(image: MetadataImage, config: BrokerValues): readonly string[] {
  return [...missingReplicas(image, config), ...unenforcedAcls(image, config)];
}

/**
 * Returns a warning if the delta brings a cluster-wide min.insync.replicas that differs from the one in
 * the node's static config, or else null. The first delta after a start brings every config.
 */
export function minIsrWarningOf(
  { previous, image }: MetadataDelta,
  staticConfig: BrokerConfig,
): string | null {
  const key = "min.insync.replicas";
  const value = clusterOverrides(image).get(key);
  if (value === undefined || value === clusterOverrides(previous).get(key)) return null;
  if (!staticConfig.given.has(key) || Number(value) === staticConfig[key]) return null;
  const own = `${key}=${staticConfig[key]}`;
  return (
    `Ignoring ${own} in this node's configuration: the cluster uses ${key}=${value}. ` +
    `To change that, run kafka-configs --alter --entity-type brokers --entity-default --add-config ${own}. ` +
    "For a new cluster, set it on the controllers."
  );
}

/** Returns the remedy for an internal topic that cannot be created, because the cluster has too few brokers. */
export function tooFewBrokersRemedyOf(topic: string): string {
  const [, key] = must(
    INTERNAL_TOPICS.find(([name]) => name === topic),
    "the topic is internal",
  );
  return `Start more brokers, or lower ${key}.`;
}

/** An internal topic keeps the one replica that it got before a single-node cluster grew. */
function missingReplicas(image: MetadataImage, config: BrokerValues): readonly string[] {
  return INTERNAL_TOPICS.filter(([name, key]) =>
    image.topicsByName.get(name)?.partitions.some(({ replicas }) => replicas.length < config[key]),
  ).map(
    ([name, key]) =>
      `Topic ${name} has fewer replicas than ${key}=${config[key]}, which applies only when the ` +
      "topic is created. Add replicas with kafka-reassign-partitions." +
      (name === SHARE_GROUP_STATE_TOPIC ? " Then raise the topic's min.insync.replicas." : ""),
  );
}

function unenforcedAcls({ acls }: MetadataImage, config: BrokerValues): readonly string[] {
  if (hasAuthorizer(config) || (acls.size === 0 && config["super.users"].length === 0)) return [];
  return [
    "ACLs or super.users are set, but this broker has no authorizer and lets every client do " +
      "everything. Set authorizer.class.name on every broker.",
  ];
}
