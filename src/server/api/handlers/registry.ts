import type { Clock } from "../../../base/clock.ts";
import type { Disk } from "../../../base/disk.ts";
import type { Logger } from "../../../base/logger.ts";
import type { Offload } from "../../../base/offload.ts";
import type { Random } from "../../../base/random.ts";
import { ClientBatches } from "../../../replica/client-batches.ts";
import type { ReplicaManager } from "../../../replica/manager.ts";
import type { ReplicaMoves } from "../../../replica/replica-moves.ts";
import type { LogManager } from "../../../storage/manager/log-manager.ts";
import type { ApiHandler } from "../api-handler.ts";
import type { ConfigAdmin } from "../../admin/config-admin.ts";
import type { BrokerConfig } from "../../config/keys.ts";
import type { GroupCoordinator } from "../../group/coordinator.ts";
import type { TransactionPeer } from "../../transaction/contract.ts";
import type { TransactionVerifier } from "../../transaction/verifier.ts";
import type { FetchSessions } from "../../../replica/fetch/sessions.ts";
import { type ProduceDependencies, produceHandler } from "./00-produce.ts";
import { fetchHandler } from "./01-fetch.ts";
import { listOffsetsHandler } from "./02-list-offsets.ts";
import { metadataHandler } from "./03-metadata.ts";
import { offsetCommitHandler } from "./08-offset-commit.ts";
import { offsetFetchHandler } from "./09-offset-fetch.ts";
import { findCoordinatorHandler } from "./10-find-coordinator.ts";
import { joinGroupHandler } from "./11-join-group.ts";
import { heartbeatHandler } from "./12-heartbeat.ts";
import { leaveGroupHandler } from "./13-leave-group.ts";
import { syncGroupHandler } from "./14-sync-group.ts";
import { describeGroupsHandler } from "./15-describe-groups.ts";
import { listGroupsHandler } from "./16-list-groups.ts";
import { saslHandshakeHandler } from "./17-sasl-handshake.ts";
import { apiVersionsHandler } from "./18-api-versions.ts";
import { createTopicsHandler } from "./19-create-topics.ts";
import { deleteTopicsHandler } from "./20-delete-topics.ts";
import { deleteRecordsHandler } from "./21-delete-records.ts";
import { initProducerIdHandler } from "./22-init-producer-id.ts";
import { offsetForLeaderEpochHandler } from "./23-offset-for-leader-epoch.ts";
import { addPartitionsToTxnHandler } from "./24-add-partitions-to-txn.ts";
import { addOffsetsToTxnHandler } from "./25-add-offsets-to-txn.ts";
import { endTxnHandler } from "./26-end-txn.ts";
import { writeTxnMarkersHandler } from "./27-write-txn-markers.ts";
import { txnOffsetCommitHandler } from "./28-txn-offset-commit.ts";
import { describeAclsHandler } from "./29-describe-acls.ts";
import { createAclsHandler } from "./30-create-acls.ts";
import { deleteAclsHandler } from "./31-delete-acls.ts";
import { describeConfigsHandler } from "./32-describe-configs.ts";
import { alterConfigsHandler } from "./33-alter-configs.ts";
import { alterReplicaLogDirsHandler } from "./34-alter-replica-log-dirs.ts";
import { describeLogDirsHandler } from "./35-describe-log-dirs.ts";
import { saslAuthenticateHandler } from "./36-sasl-authenticate.ts";
import { createPartitionsHandler } from "./37-create-partitions.ts";
import { deleteGroupsHandler } from "./42-delete-groups.ts";
import { electLeadersHandler } from "./43-elect-leaders.ts";
import { incrementalAlterConfigsHandler } from "./44-incremental-alter-configs.ts";
import { alterPartitionReassignmentsHandler } from "./45-alter-partition-reassignments.ts";
import { listPartitionReassignmentsHandler } from "./46-list-partition-reassignments.ts";
import { offsetDeleteHandler } from "./47-offset-delete.ts";
import { describeClientQuotasHandler } from "./48-describe-client-quotas.ts";
import { alterClientQuotasHandler } from "./49-alter-client-quotas.ts";
import { describeUserScramCredentialsHandler } from "./50-describe-user-scram-credentials.ts";
import { alterUserScramCredentialsHandler } from "./51-alter-user-scram-credentials.ts";
import { describeQuorumHandler } from "./55-describe-quorum.ts";
import { updateFeaturesHandler } from "./57-update-features.ts";
import { describeClusterHandler } from "./60-describe-cluster.ts";
import { describeProducersHandler } from "./61-describe-producers.ts";
import { unregisterBrokerHandler } from "./64-unregister-broker.ts";
import { describeTransactionsHandler } from "./65-describe-transactions.ts";
import { listTransactionsHandler } from "./66-list-transactions.ts";
import { consumerGroupHeartbeatHandler } from "./68-consumer-group-heartbeat.ts";
import { consumerGroupDescribeHandler } from "./69-consumer-group-describe.ts";
import { listConfigResourcesHandler } from "./74-list-config-resources.ts";
import { describeTopicPartitionsHandler } from "./75-describe-topic-partitions.ts";
import { shareGroupHeartbeatHandler } from "./76-share-group-heartbeat.ts";
import { shareGroupDescribeHandler } from "./77-share-group-describe.ts";
import { shareFetchHandler } from "./78-share-fetch.ts";
import { shareAcknowledgeHandler } from "./79-share-acknowledge.ts";
import { addRaftVoterHandler } from "./80-add-raft-voter.ts";
import { removeRaftVoterHandler } from "./81-remove-raft-voter.ts";
import { describeShareGroupOffsetsHandler } from "./90-describe-share-group-offsets.ts";
import { alterShareGroupOffsetsHandler } from "./91-alter-share-group-offsets.ts";
import { deleteShareGroupOffsetsHandler } from "./92-delete-share-group-offsets.ts";
import type { SharePersister } from "../../share/contract.ts";
import type { SharePartitionManager } from "../../share/delivery/manager.ts";
import type { LeaderLookup } from "./leader-hints.ts";
import { AutoTopicCreation } from "../../lifecycle/auto-topic-creation.ts";
import { SUPPORTED_FEATURES } from "../../controller/core/controller.ts";
import {
  type ControllerChoice,
  currentLeader,
  leaderEndPoint,
  topicLookup,
} from "../../metadata/image-queries.ts";
import { RecentlyFencedBrokers } from "../../lifecycle/recently-fenced-brokers.ts";
import type { MetadataManager } from "../../lifecycle/metadata-manager.ts";
import type { ProducerIdManager } from "../../lifecycle/producer-id-manager.ts";
import type { TransactionCoordinator } from "../../transaction/coordinator.ts";
import type { FetchHighWatermarks } from "../../peers/high-watermarks.ts";
import { finalizedLevels } from "../../controller/update-features.ts";
import { hasAuthorizer } from "../../config/keys-authorizer.ts";
import { RACK_AWARE_SELECTOR } from "../../config/keys-node.ts";
import { switchesOf } from "../../config/switches.ts";
import {
  type ConsumerLocation,
  type ReplicaSelector,
  rackAwareSelector,
} from "../read-replicas.ts";

/** Kafka's default for `max.request.partition.size.limit`. */
const MAX_PARTITIONS_PER_RESPONSE = 2000;

/** The broker components that the API handlers use. */
export interface HandlerDependencies extends Pick<ProduceDependencies, "onResponseWithheld"> {
  readonly replicas: ReplicaManager;
  readonly moves: ReplicaMoves;
  readonly fetchSessions: FetchSessions;
  readonly metadata: MetadataManager;
  readonly producerIds: ProducerIdManager;
  readonly coordinator: GroupCoordinator;
  readonly sharePersister: SharePersister;
  readonly shares: SharePartitionManager;
  readonly highWatermarks: FetchHighWatermarks;
  readonly transactions: TransactionCoordinator;
  readonly logs: LogManager;
  readonly verifier: TransactionVerifier;
  readonly writeTxnMarkers: TransactionPeer["writeTxnMarkers"];
  readonly disk: Disk;
  readonly clock: Clock;
  readonly random: Random;
  readonly offload: Offload;
  readonly logger: Logger;
  readonly clusterId: string;
  readonly configAdmin: ConfigAdmin;
  /** Returns the image that Metadata and FindCoordinator report. A fault can make it lag behind. */
  readonly reportedImage: () => MetadataManager["image"];
}

/** Creates the handlers of all supported APIs. ApiVersions advertises exactly this list. */
export function createHandlers(
  dependencies: HandlerDependencies,
  config: BrokerConfig,
): readonly ApiHandler[] {
  const handlers = [
    ...saslHandlers(dependencies),
    ...dataHandlers(dependencies, config),
    ...groupHandlers(dependencies, config),
    ...shareGroupHandlers(dependencies),
    ...transactionHandlers(dependencies),
    ...metadataHandlers(dependencies, config),
    ...aclHandlers(dependencies, config),
    ...adminHandlers(dependencies, config),
    ...configHandlers(dependencies),
  ];
  const { metadata, clusterId } = dependencies;
  const versions = apiVersionsHandler({
    handlers,
    supportedFeatures: SUPPORTED_FEATURES,
    finalizedFeatures: () => ({
      epoch: metadata.image.offset,
      levels: finalizedLevels(metadata.image),
    }),
    clusterId,
    nodeId: config["node.id"],
  });
  return [...handlers, versions];
}

function configHandlers({ configAdmin, metadata }: HandlerDependencies): readonly ApiHandler[] {
  return [
    describeConfigsHandler({ configAdmin }),
    alterConfigsHandler({ configAdmin }),
    incrementalAlterConfigsHandler({ configAdmin }),
    describeClientQuotasHandler({ metadata }),
    alterClientQuotasHandler({ metadata }),
    listConfigResourcesHandler({ image: () => metadata.image }),
  ];
}

function saslHandlers({ metadata }: HandlerDependencies): readonly ApiHandler[] {
  return [
    saslHandshakeHandler(),
    saslAuthenticateHandler(),
    describeUserScramCredentialsHandler({ metadata }),
    alterUserScramCredentialsHandler({ metadata }),
  ];
}

function dataHandlers(
  {
    replicas,
    fetchSessions,
    shares,
    metadata,
    verifier,
    writeTxnMarkers,
    clock,
    offload,
    logger,
    onResponseWithheld,
  }: HandlerDependencies,
  config: BrokerConfig,
): readonly ApiHandler[] {
  const leaderOf: LeaderLookup = (partition, listenerName) =>
    currentLeader(metadata.pendingImage, partition, listenerName);
  const isRackAware = config["replica.selector.class"] === RACK_AWARE_SELECTOR;
  const followerChoice = (consumer: ConsumerLocation): ReplicaSelector | undefined =>
    isRackAware ? rackAwareSelector(metadata.image, config["node.id"], consumer) : undefined;
  const shareParts = {
    shares,
    leaderOf,
    image: () => metadata.pendingImage,
    nodeId: replicas.nodeId,
  };
  return [
    produceHandler({
      onResponseWithheld,
      replicas,
      clientBatches: new ClientBatches({ clock, offload }),
      verifier,
      leaderOf,
      clock,
      logger,
      trustsAdminClientId: switchesOf(config).trustsAdminClientId,
    }),
    fetchHandler(
      { replicas, sessions: fetchSessions, leaderOf, followerChoice },
      {
        fetchMaxBytes: config["fetch.max.bytes"],
        sendsPartialBatches: switchesOf(config).sendsPartialBatches,
      },
    ),
    shareFetchHandler({ ...shareParts, clock, fetchMaxBytes: config["fetch.max.bytes"] }),
    shareAcknowledgeHandler(shareParts),
    listOffsetsHandler({ replicas, offload }),
    deleteRecordsHandler({ replicas }),
    writeTxnMarkersHandler({ writeTxnMarkers }),
  ];
}

function groupHandlers(
  { clock, metadata, reportedImage, coordinator, verifier }: HandlerDependencies,
  config: BrokerConfig,
): readonly ApiHandler[] {
  // A coordinator shard may start serving before `image` advances. Use the newer image, so that
  // offsets are not attributed to a deleted topic of the same name.
  const topics = topicLookup(() => metadata.pendingImage);
  return [
    offsetCommitHandler({ coordinator, topics }),
    txnOffsetCommitHandler({ coordinator, topics, verifyWrite: verifier.verify }),
    offsetFetchHandler({
      clock,
      coordinator,
      topics,
      matchesByName: switchesOf(config).matchesOffsetsByName,
    }),
    findCoordinatorHandler({
      partitionCount: (topic) => metadata.image.topicsByName.get(topic)?.partitions.length,
      ensureInternalTopic: (name) => metadata.ensureInternalTopic(name),
      leaderEndpoint: (topic, partitionIndex, listenerName) =>
        leaderEndPoint(reportedImage(), { topic, partitionIndex }, listenerName),
    }),
    joinGroupHandler({ coordinator }),
    heartbeatHandler({ coordinator }),
    leaveGroupHandler({ coordinator }),
    syncGroupHandler({ coordinator }),
    consumerGroupHeartbeatHandler({ coordinator }),
    consumerGroupDescribeHandler({ coordinator }),
    describeGroupsHandler({ coordinator }),
    listGroupsHandler({ coordinator }),
    deleteGroupsHandler({ clock, coordinator }),
    offsetDeleteHandler({ coordinator, topics }),
  ];
}

function shareGroupHandlers(dependencies: HandlerDependencies): readonly ApiHandler[] {
  const { clock, coordinator, metadata, sharePersister, highWatermarks } = dependencies;
  const image = () => metadata.image;
  const topics = topicLookup(image);
  return [
    shareGroupHeartbeatHandler({ coordinator }),
    shareGroupDescribeHandler({ coordinator }),
    describeShareGroupOffsetsHandler({ clock, coordinator, sharePersister, image, highWatermarks }),
    alterShareGroupOffsetsHandler({ coordinator, topics }),
    deleteShareGroupOffsetsHandler({ coordinator, topics }),
  ];
}

function aclHandlers(
  { metadata }: HandlerDependencies,
  config: BrokerConfig,
): readonly ApiHandler[] {
  const deps = { metadata, hasAuthorizer: hasAuthorizer(config) };
  return [describeAclsHandler(deps), createAclsHandler(deps), deleteAclsHandler(deps)];
}

function transactionHandlers(dependencies: HandlerDependencies): readonly ApiHandler[] {
  const { transactions, producerIds, coordinator, metadata } = dependencies;
  return [
    initProducerIdHandler({ producerIds, transactions }),
    addPartitionsToTxnHandler({ transactions }),
    addOffsetsToTxnHandler({
      transactions,
      coordinator,
      ensureInternalTopic: (name) => metadata.ensureInternalTopic(name),
    }),
    endTxnHandler({ transactions }),
    describeTransactionsHandler({ transactions }),
    listTransactionsHandler({ transactions }),
  ];
}

function metadataHandlers(
  { metadata, reportedImage, clock, random, logger, clusterId }: HandlerDependencies,
  config: BrokerConfig,
): readonly ApiHandler[] {
  return [
    metadataHandler({
      metadata: {
        get image() {
          return reportedImage();
        },
      },
      latelyFenced: switchesOf(config).hidesFencedBrokers
        ? new Set<number>()
        : new RecentlyFencedBrokers(metadata, clock),
      autoCreation: config["auto.create.topics.enable"]
        ? new AutoTopicCreation({
            topics: metadata,
            clock,
            logger,
            autoCreatesInBackground: switchesOf(config).autoCreatesInBackground,
          })
        : null,
      clusterId,
      controllerChoice: controllerChoiceOf(config, random),
    }),
    createTopicsHandler({ metadata }),
    deleteTopicsHandler({ metadata }),
  ];
}

/**
 * Creates the handlers for cluster administration: partitions, log directories, features and the
 * quorum.
 */
function adminHandlers(
  { replicas, moves, metadata, logs, disk, random, clusterId }: HandlerDependencies,
  config: BrokerConfig,
): readonly ApiHandler[] {
  const controllerChoice = controllerChoiceOf(config, random);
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
    describeClusterHandler({ metadata, clusterId, controllerChoice }),
    describeProducersHandler({ replicas }),
    unregisterBrokerHandler({ metadata }),
    addRaftVoterHandler({ metadata, clusterId }),
    removeRaftVoterHandler({ metadata, clusterId }),
    describeTopicPartitionsHandler({ metadata, maxPartitions: MAX_PARTITIONS_PER_RESPONSE }),
  ];
}

function controllerChoiceOf(config: BrokerConfig, random: Random): ControllerChoice {
  const { namesRandomController } = switchesOf(config);
  return { nodeId: config["node.id"], random, namesRandomController };
}
