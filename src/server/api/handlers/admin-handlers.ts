import type { ApiHandler } from "../api-handler.ts";
import type { BrokerConfig } from "../../config/keys.ts";
import type { HandlerDependencies } from "./registry.ts";
import { offsetForLeaderEpochHandler } from "./23-offset-for-leader-epoch.ts";
import { alterReplicaLogDirsHandler } from "./34-alter-replica-log-dirs.ts";
import { describeLogDirsHandler } from "./35-describe-log-dirs.ts";
import { createPartitionsHandler } from "./37-create-partitions.ts";
import { electLeadersHandler } from "./43-elect-leaders.ts";
import { alterPartitionReassignmentsHandler } from "./45-alter-partition-reassignments.ts";
import { listPartitionReassignmentsHandler } from "./46-list-partition-reassignments.ts";
import { describeQuorumHandler } from "./55-describe-quorum.ts";
import { updateFeaturesHandler } from "./57-update-features.ts";
import { describeClusterHandler } from "./60-describe-cluster.ts";
import { describeProducersHandler } from "./61-describe-producers.ts";
import { unregisterBrokerHandler } from "./64-unregister-broker.ts";
import { describeTopicPartitionsHandler } from "./75-describe-topic-partitions.ts";
import { addRaftVoterHandler } from "./80-add-raft-voter.ts";
import { removeRaftVoterHandler } from "./81-remove-raft-voter.ts";

/** Kafka's default for `max.request.partition.size.limit`. */
const MAX_PARTITIONS_PER_RESPONSE = 2000;

/**
 * Creates the handlers for cluster administration: partitions, log directories, features and the
 * quorum.
 */
export function adminHandlers(
  { replicas, moves, metadata, logs, disk, clusterId }: HandlerDependencies,
  config: BrokerConfig,
): readonly ApiHandler[] {
  const nodeId = config["node.id"];
  return [
    offsetForLeaderEpochHandler({ replicas }),
    alterReplicaLogDirsHandler({ moves, logs }),
    describeLogDirsHandler({ logs, disk }),
    createPartitionsHandler({ metadata }),
    electLeadersHandler({ metadata }),
    alterPartitionReassignmentsHandler({ metadata }),
    listPartitionReassignmentsHandler({ metadata }),
    describeQuorumHandler({ metadata }),
    updateFeaturesHandler({ metadata }),
    describeClusterHandler({ metadata, clusterId, nodeId }),
    describeProducersHandler({ replicas }),
    unregisterBrokerHandler({ metadata }),
    addRaftVoterHandler({ metadata, clusterId }),
    removeRaftVoterHandler({ metadata, clusterId }),
    describeTopicPartitionsHandler({ metadata, maxPartitions: MAX_PARTITIONS_PER_RESPONSE }),
  ];
}
