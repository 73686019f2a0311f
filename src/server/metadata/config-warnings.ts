import { hasAuthorizer } from "../config/keys-authorizer.ts";
import type { BrokerValues } from "../config/keys.ts";
import type { MetadataImage } from "./image.ts";
import { GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC } from "../../protocol/topic-names.ts";

const INTERNAL_TOPICS = [
  [GROUP_METADATA_TOPIC, "offsets.topic.replication.factor"],
  [TRANSACTION_STATE_TOPIC, "transaction.state.log.replication.factor"],
] as const;

/** Returns the startup warnings for a broker whose config and cluster metadata do not fit together. */
export function configWarningsOf(image: MetadataImage, config: BrokerValues): readonly string[] {
  return [...missingReplicas(image, config), ...unenforcedAcls(image, config)];
}

/** An internal topic keeps the one replica that it got before a single-node cluster grew. */
function missingReplicas(image: MetadataImage, config: BrokerValues): readonly string[] {
  return INTERNAL_TOPICS.filter(([name, key]) =>
    image.topicsByName.get(name)?.partitions.some(({ replicas }) => replicas.length < config[key]),
  ).map(
    ([name, key]) =>
      `Topic ${name} has fewer replicas than ${key}=${config[key]}, which applies only when the ` +
      "topic is created. Add replicas with kafka-reassign-partitions.",
  );
}

function unenforcedAcls({ acls }: MetadataImage, config: BrokerValues): readonly string[] {
  if (hasAuthorizer(config) || (acls.size === 0 && config["super.users"].length === 0)) return [];
  return [
    "ACLs or super.users are set, but this broker has no authorizer and lets every client do " +
      "everything. Set authorizer.class.name on every broker.",
  ];
}
