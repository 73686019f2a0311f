import type { Uuid } from "../../base/ids.ts";
import { type MetadataImage, type TopicImage, topicOverrides } from "../metadata/image.ts";
import type { TopicConfigs } from "../metadata/topic-configs.ts";

/** The topic configs and feature flags that govern leader elections for a topic's partitions. */
export interface PartitionRules {
  readonly minInsyncReplicas: number;
  /**
   * Whether a replica that may lack committed records can be elected as a last resort
   * (unclean.leader.election.enable).
   */
  readonly isUncleanElectionEnabled: boolean;
  /**
   * Whether eligible leader replicas are tracked: replicas that left the ISR but have all committed
   * records (KIP-966).
   */
  readonly isElrEnabled: boolean;
}

export type RulesOf = (topic: TopicImage) => PartitionRules;

const ELR_FEATURE = "eligible.leader.replicas.version";

/**
 * Returns a memoized lookup of each topic's election rules in `image`. `topicConfigs` supplies the
 * controller's defaults.
 */
export function partitionRules(image: MetadataImage, topicConfigs: TopicConfigs): RulesOf {
  const resolver = topicConfigs.forImage(image);
  const isElrEnabled = (image.features.get(ELR_FEATURE) ?? 0) > 0;
  const known = new Map<Uuid, PartitionRules>();
  return ({ name, topicId }) => {
    let rules = known.get(topicId);
    if (rules === undefined) {
      const config = resolver.effective(topicOverrides(image, name));
      rules = {
        minInsyncReplicas: config["min.insync.replicas"],
        isUncleanElectionEnabled: config["unclean.leader.election.enable"],
        isElrEnabled,
      };
      known.set(topicId, rules);
    }
    return rules;
  };
}
