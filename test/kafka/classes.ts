/** The chosen classes of Kafka's tests, by area. README.md says which were left out. */
export const AREAS: Readonly<Record<string, readonly string[]>> = {
  frameworks: [
    "org.apache.kafka.connect.integration.ExactlyOnceSourceIntegrationTest",
    "org.apache.kafka.connect.mirror.integration.DedicatedMirrorIntegrationTest",
    "org.apache.kafka.connect.mirror.integration.MirrorConnectorsIntegrationExactlyOnceTest",
    "org.apache.kafka.streams.integration.AtLeastOnceDeliveryMessageLossIntegrationTest",
    "org.apache.kafka.streams.integration.EOSUncleanShutdownIntegrationTest",
    "org.apache.kafka.streams.integration.EosIntegrationTest",
    "org.apache.kafka.streams.integration.GlobalKTableEOSIntegrationTest",
    "org.apache.kafka.streams.integration.PurgeRepartitionTopicIntegrationTest",
  ],
  consumers: [
    "kafka.api.PlaintextConsumerAssignorsTest",
    "org.apache.kafka.clients.ClientRebootstrapTest",
    "org.apache.kafka.clients.consumer.ConsumerBounceTest",
    "org.apache.kafka.clients.consumer.ConsumerIntegrationTest",
    "org.apache.kafka.clients.consumer.ConsumerTopicCreationTest",
    "org.apache.kafka.clients.consumer.PlaintextConsumerAssignTest",
    "org.apache.kafka.clients.consumer.PlaintextConsumerCallbackTest",
    "org.apache.kafka.clients.consumer.PlaintextConsumerCloseTest",
    "org.apache.kafka.clients.consumer.PlaintextConsumerCommitTest",
    "org.apache.kafka.clients.consumer.PlaintextConsumerFetchTest",
    "org.apache.kafka.clients.consumer.PlaintextConsumerPollTest",
    "org.apache.kafka.clients.consumer.PlaintextConsumerSubscriptionTest",
    "org.apache.kafka.clients.consumer.PlaintextConsumerTest",
  ],
  admin: [
    "kafka.admin.AddPartitionsTest",
    "kafka.api.PlaintextAdminIntegrationTest",
    "kafka.server.ApiVersionsResponseIntegrationTest",
    "kafka.server.CreateTopicsRequestTest",
    "kafka.server.DeleteTopicsRequestTest",
    "kafka.server.DeleteTopicsRequestWithDeletionDisabledTest",
    "kafka.server.DescribeClusterRequestTest",
    "kafka.server.DynamicConfigChangeTest",
    "kafka.server.EdgeCaseRequestTest",
    "org.apache.kafka.clients.admin.AutoTopicCreationTest",
    "org.apache.kafka.clients.admin.DeleteTopicTest",
    "org.apache.kafka.clients.admin.DynamicGroupConfigIntegrationTest",
    "org.apache.kafka.clients.admin.RackAwareAutoTopicCreationTest",
    "org.apache.kafka.server.MetadataRequestTest",
    "org.apache.kafka.server.quota.ClientQuotasRequestTest",
  ],
  security: [
    "kafka.api.AuthorizerIntegrationTest",
    "kafka.api.SaslClientsWithInvalidCredentialsTest",
    "kafka.api.SslConsumerTest",
    "kafka.api.SslProducerSendTest",
    "kafka.server.AlterUserScramCredentialsRequestTest",
    "kafka.server.DescribeUserScramCredentialsRequestTest",
    "kafka.server.SaslApiVersionsRequestTest",
    "org.apache.kafka.clients.admin.DescribeAuthorizedOperationsTest",
    "org.apache.kafka.clients.consumer.SaslPlainPlaintextConsumerTest",
    "org.apache.kafka.clients.security.GroupAuthorizerIntegrationTest",
  ],
  tools: [
    "org.apache.kafka.tools.ConfigCommandIntegrationTest",
    "org.apache.kafka.tools.ConnectInternalTopicsTest",
    "org.apache.kafka.tools.DeleteRecordsCommandTest",
    "org.apache.kafka.tools.GetOffsetShellTest",
    "org.apache.kafka.tools.LeaderElectionCommandTest",
    "org.apache.kafka.tools.LogDirsCommandTest",
    "org.apache.kafka.tools.MetadataQuorumCommandTest",
    "org.apache.kafka.tools.TopicCommandTest",
    "org.apache.kafka.tools.consumer.group.ConsumerGroupCommandAuthorizationTest",
    "org.apache.kafka.tools.consumer.group.ConsumerGroupCommandSaslAuthenticationTest",
    "org.apache.kafka.tools.consumer.group.DeleteConsumerGroupsTest",
    "org.apache.kafka.tools.consumer.group.DeleteOffsetsConsumerGroupCommandIntegrationTest",
    "org.apache.kafka.tools.consumer.group.DescribeConsumerGroupTest",
    "org.apache.kafka.tools.consumer.group.ListConsumerGroupTest",
    "org.apache.kafka.tools.consumer.group.ResetConsumerGroupOffsetTest",
    "org.apache.kafka.tools.reassign.ReassignPartitionsCommandTest",
  ],
  transactions: [
    "kafka.api.TransactionsBounceTest",
    "kafka.server.AddPartitionsToTxnRequestServerTest",
    "kafka.server.TxnOffsetCommitRequestTest",
    "kafka.server.WriteTxnMarkersRequestTest",
    "org.apache.kafka.clients.admin.AdminFenceProducersTest",
    "org.apache.kafka.clients.admin.DescribeProducersWithBrokerIdTest",
    "org.apache.kafka.clients.producer.ProducerIdExpirationTest",
    "org.apache.kafka.clients.producer.ProducerIntegrationTest",
    // Despite their package, these use no tiered storage.
    "org.apache.kafka.tiered.storage.integration.TransactionsExpirationTest",
    "org.apache.kafka.tiered.storage.integration.TransactionsTest",
    "org.apache.kafka.tiered.storage.integration.TransactionsWithMaxInFlightOneTest",
  ],
  replication: [
    "kafka.server.DescribeQuorumRequestTest",
    "kafka.server.FetchFromFollowerIntegrationTest",
    "kafka.server.LogRecoveryTest",
    "kafka.server.OffsetsForLeaderEpochRequestTest",
    "kafka.server.epoch.LeaderEpochIntegrationTest",
    "org.apache.kafka.clients.producer.ProducerFailureHandlingTest",
    "org.apache.kafka.server.EligibleLeaderReplicasIntegrationTest",
    "org.apache.kafka.server.ReplicaFetchTest",
    "org.apache.kafka.server.UncleanLeaderElectionTest",
    "org.apache.kafka.server.config.MinInSyncReplicasConfigTest",
  ],
  groups: [
    "kafka.api.GroupCoordinatorIntegrationTest",
    "kafka.server.ConsumerGroupDescribeRequestTest",
    "kafka.server.ConsumerGroupHeartbeatRequestTest",
    "kafka.server.ConsumerProtocolMigrationTest",
    "kafka.server.ConsumerProtocolMigrationTest$WithAssignmentBatchingDisabledTest",
    "kafka.server.DeleteGroupsRequestTest",
    "kafka.server.DescribeGroupsRequestTest",
    "kafka.server.HeartbeatRequestTest",
    "kafka.server.JoinGroupRequestTest",
    "kafka.server.LeaveGroupRequestTest",
    "kafka.server.ListGroupsRequestTest",
    "kafka.server.OffsetCommitRequestTest",
    "kafka.server.OffsetDeleteRequestTest",
    "kafka.server.OffsetFetchRequestTest",
    "kafka.server.SyncGroupRequestTest",
  ],
  share: [
    "kafka.server.ShareFetchAcknowledgeRequestTest",
    "kafka.server.ShareGroupDescribeRequestTest",
    "kafka.server.ShareGroupHeartbeatRequestTest",
    "kafka.server.ShareGroupHeartbeatRequestTest$WithAssignmentBatchingDisabledTest",
    "org.apache.kafka.clients.consumer.ShareConsumerRackAwareTest",
    "org.apache.kafka.clients.consumer.ShareConsumerTest",
    "org.apache.kafka.tools.consumer.group.ShareGroupCommandTest",
  ],
  logs: [
    "kafka.api.IncrementalAllocationProducerSendTest",
    "kafka.api.PlaintextProducerSendTest",
    "kafka.server.AlterReplicaLogDirsRequestTest",
    "kafka.server.DeleteRecordsRequestTest",
    "kafka.server.FetchRequestMaxBytesTest",
    "kafka.server.FetchRequestTest",
    "kafka.server.ListOffsetsRequestTest",
    "org.apache.kafka.clients.admin.ListOffsetsIntegrationTest",
    "org.apache.kafka.clients.producer.ProducerCompressionTest",
    "org.apache.kafka.clients.producer.ProducerSendWhileDeletionTest",
    "org.apache.kafka.server.LogManagerIntegrationTest",
    "org.apache.kafka.server.LogOffsetTest",
    "org.apache.kafka.server.log.LogAppendTimeTest",
    "org.apache.kafka.server.requests.ProduceRequestTest",
  ],
};

export const CLASSES = Object.values(AREAS).flat();

/** A release of Kafka, as the id of its profile in pom.xml. */
export type Release = "current" | "previous";

/** The classes, by the start of their names, whose jars pom.xml has only for the previous release. */
const PREVIOUS_RELEASE_PREFIXES = [
  "kafka.admin.AddPartitionsTest",
  "kafka.server.CreateTopicsRequestTest",
  "org.apache.kafka.clients.",
  "org.apache.kafka.connect.mirror.",
  "org.apache.kafka.streams.",
];

/** Returns the release that a class comes from. Its clients and its harness are that release's too. */
export function releaseOf(className: string): Release {
  return PREVIOUS_RELEASE_PREFIXES.some((prefix) => className.startsWith(prefix))
    ? "previous"
    : "current";
}

/** The tests to run in one class. */
export interface Selection {
  /** The qualified name. */
  readonly className: string;
  /** Empty for all tests. */
  readonly methods: readonly string[];
}

/**
 * Resolves arguments of the forms AREA, CLASS and CLASS#METHOD. No argument selects everything. A
 * class that is in no area needs its qualified name. Throws for an unknown name.
 */
export function select(args: readonly string[]): Selection[] {
  const wanted = (args.length === 0 ? CLASSES : args)
    .flatMap((arg) => AREAS[arg] ?? arg)
    .map((arg) => {
      const [name, method] = arg.split("#");
      return { className: qualifiedNameOf(name!), method };
    });
  return [...new Set(wanted.map(({ className }) => className))].map((className) => {
    const methods = wanted
      .filter((each) => each.className === className)
      .map(({ method }) => method);
    return { className, methods: methods.every((method) => method !== undefined) ? methods : [] };
  });
}

/** Returns a class's name without its package. */
export function simpleNameOf(className: string): string {
  return className.slice(className.lastIndexOf(".") + 1);
}

function qualifiedNameOf(name: string): string {
  const className = name.includes(".") ? name : CLASSES.find((each) => simpleNameOf(each) === name);
  if (className !== undefined) return className;
  throw new Error(
    `${name} is neither a class in classes.ts nor one of ${Object.keys(AREAS).join(", ")}`,
  );
}
