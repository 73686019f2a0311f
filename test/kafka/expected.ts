// The outcomes that Kafka's tests are expected to have. docs/reference/compatibility.md has their counts.

interface ListedTests {
  /** If a client can notice it, docs/reference/differences.md must list it too. */
  readonly reason: string;
  readonly tests: readonly string[];
}

/** A text that the message of a failure must contain, or a check of that message. */
export type Symptom = string | ((message: string) => boolean);

interface ListedFailures extends Pick<ListedTests, "reason"> {
  /** The key is `Class#method` for all variants of a test, or `Class#method[2]` for one. */
  readonly tests: Readonly<Record<string, Symptom>>;
}

/** The tests that must fail. All others must pass. */
export const FAILURES: Readonly<Record<string, ListedFailures>> = {
  logInternals: {
    reason:
      "The test calls methods of Kafka's log classes, for example to append without a request.",
    tests: {
      "AlterReplicaLogDirsRequestTest#testAlterReplicaLogDirsRequestErrorCode":
        "BrokerServer.logDirFailureChannel",
      "DeleteTopicTest#testDeleteTopicWithCleaner": "UnifiedLog.appendAsLeader",
      "DynamicConfigChangeTest#testDynamicTopicConfigChange": "UnifiedLog.logSegments",
      "GroupCoordinatorIntegrationTest#testGroupCoordinatorPropagatesOffsetsTopicCompressionCodec":
        "UnifiedLog.logSegments",
      "LeaderEpochIntegrationTest#shouldAddCurrentLeaderEpochToMessagesAsTheyAreWrittenToLeader":
        "UnifiedLog.logSegments",
      "LogManagerIntegrationTest#testIOExceptionOnLogSegmentCloseResultsInRecovery":
        "UnifiedLog.activeSegment",
      "LogManagerIntegrationTest#testRestartBrokerNoErrorIfMissingPartitionMetadata":
        "UnifiedLog.partitionMetadataFile",
      "LogOffsetTest#testFetchOffsetByTimestampForMaxTimestampAfterTruncate":
        "UnifiedLog.appendAsLeader",
      "LogOffsetTest#testFetchOffsetByTimestampForMaxTimestampWithEmptyLog":
        "UnifiedLog.updateHighWatermark",
      "LogOffsetTest#testFetchOffsetByTimestampForMaxTimestampWithUnorderedTimestamps":
        "UnifiedLog.appendAsLeader",
      "LogOffsetTest#testGetOffsetsAfterDeleteRecords": "UnifiedLog.appendAsLeader",
      "LogOffsetTest#testGetOffsetsBeforeEarliestTime": "LogManager.getOrCreateLog",
      "LogOffsetTest#testGetOffsetsBeforeLatestTime": "UnifiedLog.appendAsLeader",
      "MinInSyncReplicasConfigTest#testDefaultKafkaConfig": "LogManager.initialDefaultConfig",
    },
  },
  metricInternals: {
    reason: "The test reads the JVM's metrics or Kafka's quota managers.",
    tests: {
      "ConsumerIntegrationTest#testSingleCoordinatorOwnershipAfterPartitionReassignment":
        "BrokerServer.metrics",
      "DynamicConfigChangeTest#testBrokerIdConfigChangeAndDelete": "BrokerServer.quotaManagers",
      "DynamicConfigChangeTest#testClientIdQuotaConfigChange": "KafkaApis.quotas",
      "DynamicConfigChangeTest#testDefaultAndBrokerIdConfigChange": "BrokerServer.quotaManagers",
      "DynamicConfigChangeTest#testDefaultBrokerIdConfigChangeAndDelete":
        "BrokerServer.quotaManagers",
      "DynamicConfigChangeTest#testDefaultClientIdQuotaConfigChange": "KafkaApis.quotas",
      "DynamicConfigChangeTest#testDefaultUserClientIdQuotaConfigChange": "KafkaApis.quotas",
      "DynamicConfigChangeTest#testDefaultUserQuotaConfigChange": "KafkaApis.quotas",
      "DynamicConfigChangeTest#testUserClientIdQuotaChange": "KafkaApis.quotas",
      "DynamicConfigChangeTest#testUserQuotaConfigChange": "KafkaApis.quotas",
      "PlaintextConsumerTest#testAsyncConsumerQuotaMetricsNotCreatedIfNoQuotasConfigured":
        "BrokerServer.metrics",
      "PlaintextConsumerTest#testClassicConsumerQuotaMetricsNotCreatedIfNoQuotasConfigured":
        "BrokerServer.metrics",
      "ProduceRequestTest#testCorruptLz4ProduceRequest": "expected: <1> but was: <0>",
    },
  },
  otherInternals: {
    reason: "The test calls methods of Kafka's controller, Raft client or coordinators.",
    tests: {
      "DynamicConfigChangeTest#testDynamicGroupConfigChange": "GroupCoordinator.groupConfig",
      "DynamicConfigChangeTest#testDynamicShareGroupConfigChange": "GroupCoordinator.groupConfig",
      "LeaderEpochIntegrationTest#shouldIncreaseLeaderEpochBetweenLeaderRestarts":
        "KafkaRaftManager.client",
      "PlaintextAdminIntegrationTest#testCreateTopicsReturnsConfigs":
        "Controller.incrementalAlterConfigs",
      "PlaintextAdminIntegrationTest#testGroupConfigEvaluatedAfterBrokerRestart":
        "BrokerServer.groupConfigManager",
      "TransactionsTest#testRecoveryFromEpochOverflow": "TransactionCoordinator.transactionManager",
    },
  },
  shareState: {
    reason:
      "The test sends one of the APIs 83 to 87, which only Kafka's brokers use. Holdfast's nodes exchange share state over gRPC.",
    tests: Object.fromEntries(
      [
        "InitializeShareGroupState",
        "ReadShareGroupState",
        "WriteShareGroupState",
        "DeleteShareGroupState",
        "ReadShareGroupStateSummary",
      ].flatMap((api) =>
        ["WithClusterAcl", "WithOperationAll", "WithoutClusterAcl"].map((acls) => [
          `AuthorizerIntegrationTest#test${api}${acls}`,
          "EOFException",
        ]),
      ),
    ),
  },
  streamsGroups: {
    reason: "The test also expects the APIs of streams groups, or the APIs 83 to 87.",
    tests: {
      "AuthorizerIntegrationTest#testAuthorizationWithTopicExisting": "EOFException",
      "AuthorizerIntegrationTest#testAuthorizationWithTopicNotExisting": "EOFException",
      "PlaintextAdminIntegrationTest#testListGroups": "does not support the STREAMS group protocol",
      "SaslApiVersionsRequestTest#testApiVersionsRequestBeforeSaslHandshakeRequest":
        "must match API keys supported by broker",
      "SaslApiVersionsRequestTest#testApiVersionsRequestWithUnsupportedVersion":
        "must match API keys supported by broker",
    },
  },
  tieredStorage: {
    reason: "Holdfast has no tiered storage.",
    tests: {
      "GetOffsetShellTest#testGetOffsetsByEarliestLocalSpec":
        "ConfigError: remote.log.storage.system.enable",
      "GetOffsetShellTest#testGetOffsetsByEarliestTieredSpec":
        "ConfigError: remote.log.storage.system.enable",
      "GetOffsetShellTest#testGetOffsetsByLatestTieredSpec":
        "ConfigError: remote.log.storage.system.enable",
    },
  },
  quotas: {
    reason: "Holdfast has no quotas for IP addresses, and no `controller_mutation_rate`.",
    tests: {
      "ClientQuotasRequestTest#testAlterClientQuotasBadIp":
        "Quotas for IP addresses are not supported",
      "ClientQuotasRequestTest#testAlterClientQuotasInvalidEntityCombination":
        "Quotas for IP addresses are not supported",
      "ClientQuotasRequestTest#testAlterIpQuotasRequest": "{ip=1.2.3.4})]> but was: <[]>",
      "ClientQuotasRequestTest#testDescribeClientQuotasMatchExact":
        "Quotas for IP addresses are not supported",
      "ClientQuotasRequestTest#testDescribeClientQuotasMatchPartial":
        "Quotas for IP addresses are not supported",
      "DynamicConfigChangeTest#testIpQuotaConfigChange":
        "Quotas for IP addresses are not supported",
      "DynamicConfigChangeTest#testIpQuotaInitialization":
        "Quotas for IP addresses are not supported",
      "PlaintextAdminIntegrationTest#testCreatePartitionWithOptionRetryOnQuotaViolation":
        "controller_mutation_rate is not supported",
    },
  },
  plugIns: {
    reason: "The test loads a Java class into the broker.",
    tests: {
      "ConsumerIntegrationTest#testRackAwareAssignment": "ConfigError: group.consumer.assignors",
      "ShareConsumerRackAwareTest#testShareConsumerWithRackAwareAssignor":
        "ConfigError: group.share.assignors",
    },
  },
  controllerListener: {
    reason: "The test sends Kafka requests to the controller listener, which speaks gRPC.",
    tests: {
      "ConfigCommandIntegrationTest#testAlterBrokerConfigWithOfflineBroker":
        "Call: incrementalAlterConfigs",
      "ConfigCommandIntegrationTest#testDeleteNonExistentConfigIsIdempotentWithBootstrapController":
        "Call: incrementalAlterConfigs",
      "ConsumerGroupCommandAuthorizationTest#testDescribeGroupCliWithGroupDescribe":
        "Call: createAcls",
      "DeleteTopicsRequestWithDeletionDisabledTest#testDeleteRecordsRequest": "EOFException",
      "MetadataQuorumCommandTest#testOnlyOneBrokerAndOneController":
        "Index 4 out of bounds for length 1",
      "ReassignPartitionsCommandTest#testCancellationWithBootstrapController":
        "Call: listPartitionReassignments",
    },
  },
  featureLevels: {
    reason: "Holdfast has one level each of `metadata.version` and `kraft.version`.",
    tests: {
      "AlterUserScramCredentialsRequestTest#testMetadataVersionTooLow":
        "Expected all 'UNSUPPORTED_VERSION' errors",
      "ApiVersionsResponseIntegrationTest#testSendV3ApiVersionsRequest":
        "expected: <7> but was: <30>",
      "ApiVersionsResponseIntegrationTest#testSendV4ApiVersionsRequest":
        "expected: <7> but was: <30>",
      "MetadataQuorumCommandTest#testDescribeQuorumStatusSuccessful": '"directoryId"',
    },
  },
  loggers: {
    reason: "Holdfast has only the `root` logger.",
    tests: {
      "ConfigCommandIntegrationTest#testBrokerLoggerConfigUpdate": "Invalid broker logger(s)",
      "PlaintextAdminIntegrationTest#testDescribeConfigsForLog4jLogLevels":
        'Config.get(String)" is null',
      "PlaintextAdminIntegrationTest#testIncrementalAlterConfigsForLog4jLogLevels":
        'Config.get(String)" is null',
      "PlaintextAdminIntegrationTest#testIncrementalAlterConfigsForLog4jLogLevelsCanResetLoggerToCurrentRoot":
        "Logger kafka does not exist",
      "PlaintextAdminIntegrationTest#testIncrementalAlterConfigsForLog4jLogLevelsDoesNotWorkWithInvalidConfigs":
        "but was: <org.apache.kafka.common.errors.InvalidConfigurationException>",
    },
  },
  configs: {
    reason: "Holdfast has broker configs of its own, and rejects a change of an unknown one.",
    tests: {
      "ConfigCommandIntegrationTest#testUpdateBrokerConfigNotAffectedByInvalidConfig":
        "Unknown broker config name",
      "ConfigCommandIntegrationTest#testUpdateInvalidBrokerConfigs": "Unknown broker config name",
      "PlaintextAdminIntegrationTest#testDescribeAndAlterConfigs": "expected: <354>",
    },
  },
  overwrittenSegment: {
    reason:
      "The test overwrites a segment of a running broker. Holdfast serves the intact batches from memory.",
    tests: {
      "PlaintextAdminIntegrationTest#testDeleteRecordsAfterCorruptRecords":
        "KafkaException to be thrown, but nothing was thrown",
    },
  },
  order: {
    reason: "The response has the same entries in another order.",
    tests: {
      "ConsumerGroupDescribeRequestTest#testConsumerGroupDescribeWithNewGroupCoordinator":
        differsOnlyInOrder,
      "ListGroupsRequestTest#testListGroupsWithNewConsumerGroupProtocol": differsOnlyInOrder,
      "OffsetFetchRequestTest#testMultiGroupsOffsetFetchWithNewConsumerGroupProtocol":
        differsOnlyInOrder,
      "OffsetFetchRequestTest#testMultiGroupsOffsetFetchWithOldConsumerGroupProtocol":
        differsOnlyInOrder,
    },
  },
  invalidRequests: {
    reason: "A request that Kafka finds invalid gets another error, or none.",
    tests: {
      "ConfigCommandIntegrationTest#testDynamicBrokerConfigUpdateUsingKraft":
        "ExecutionException to be thrown, but nothing was thrown",
      "PlaintextAdminIntegrationTest#testLongTopicNames":
        "Expected InvalidTopicException, but got LogDirNotFoundException",
      "SaslApiVersionsRequestTest#testApiVersionsRequestAfterSaslHandshakeRequest": "EOFException",
    },
  },
};

/** The tests, as `Class#method`, that are skipped because they neither pass nor fail reliably. */
export const UNRELIABLE: Readonly<Record<string, ListedTests>> = {
  logDirSwitch: {
    reason:
      "Fails at times: a producer without retries gets `NOT_LEADER_OR_FOLLOWER` while Holdfast switches a replica's log directory.",
    tests: ["PlaintextAdminIntegrationTest#testAlterReplicaLogDirs"],
  },
  reconnectBackOff: {
    reason:
      "Fails at times: the test acknowledges as soon as a node has restarted. The client may still be in its reconnect back-off, and then fails that itself.",
    tests: [
      "ShareConsumerTest#testLeaderRestartWithoutLeadershipChangeExplicitAcknowledgementAsync",
      "ShareConsumerTest#testLeaderRestartWithoutLeadershipChangeImplicitAcknowledgement",
    ],
  },
  quickReassignment: {
    reason:
      "Fails unless it outruns a reassignment, which it slows with `replica.fetch.max.bytes`. That config has no effect here.",
    tests: ["TopicCommandTest#testDescribeUnderReplicatedPartitionsWhenReassignmentIsInProgress"],
  },
  onlyController: {
    reason:
      "Fails at times: the test stops a combined node's broker, and the adapter stops the only controller with it.",
    tests: [
      "DescribeConsumerGroupTest#testDescribeConsumerGroupWithoutLeaders",
      "ResetConsumerGroupOffsetTest#testResetOffsetsWithPartitionNoneLeader",
    ],
  },
  assignmentInterval: {
    reason:
      "Fails on a busy machine: dozens of requests must fit into one assignment interval. The same test without that interval passes.",
    tests: [
      "ConsumerProtocolMigrationTest#testOnlineMigrationWithEagerAssignmentStrategyAndDynamicMembers",
      "ConsumerProtocolMigrationTest#testOnlineMigrationWithEagerAssignmentStrategyAndStaticMembers",
    ],
  },
  unawaitedCreation: {
    reason:
      "Fails at times: the test begins to create a topic, and then expects the brokers not to have it.",
    tests: ["ProducerFailureHandlingTest#testCannotSendToInternalTopic"],
  },
  emptyAssignment: {
    reason:
      "Fails at times: the consumer can join before its topic is auto-created, and then has no partition to revoke. That may be likelier on Holdfast: Kafka fails the first FindCoordinator request, which delays the join, and Holdfast does not.",
    tests: ["PlaintextConsumerTest#testAsyncConsumerCloseLeavesGroupOnInterrupt"],
  },
  earlyCommit: {
    reason:
      "Fails at times on a busy machine, in one of its thousands of transactions. The Java producer checks for unsent batches before it locks its queue of requests, so EndTxn can overtake a transaction's first batch. It then gets `INVALID_TXN_STATE`, as on Kafka.",
    tests: [
      "MirrorConnectorsIntegrationExactlyOnceTest#testOffsetTranslationBehindReplicationFlow",
    ],
  },
  foreignAddress: {
    reason: "The test connects to an address outside the machine, and fails if anything responds.",
    tests: ["PlaintextAdminIntegrationTest#testAdminClientHandlingBadIPWithoutTimeout"],
  },
};

/** The tests, as `Class#method`, that pass only if the wording of errors is ignored. See Wording.java. */
export const WORDING_TESTS: readonly string[] = [
  "ConsumerGroupDescribeRequestTest#testConsumerGroupDescribeWhenFeatureFlagNotEnabled",
  "ShareGroupDescribeRequestTest#testShareGroupDescribeIsInAccessibleWhenConfigsDisabled",
  "ShareGroupHeartbeatRequestTest#testShareGroupHeartbeatIsInAccessibleWhenConfigsDisabled",
  "ShareGroupHeartbeatRequestTest$WithAssignmentBatchingDisabledTest#testShareGroupHeartbeatIsInAccessibleWhenConfigsDisabled",
  "ConsumerGroupHeartbeatRequestTest#testConsumerGroupHeartbeatIsInaccessibleWhenDisabledByStaticConfig",
  "ConsumerGroupHeartbeatRequestTest#testConsumerGroupHeartbeatIsInaccessibleWhenFeatureFlagNotEnabled",
  "ConsumerProtocolMigrationTest#testOnlineMigrationWithNonEmptyUserDataInAssignment",
  "ConsumerProtocolMigrationTest$WithAssignmentBatchingDisabledTest#testOnlineMigrationWithNonEmptyUserDataInAssignment",
  "DeleteGroupsRequestTest#testDeleteGroupsWithNewConsumerGroupProtocol",
  "DeleteGroupsRequestTest#testDeleteGroupsWithOldConsumerGroupProtocol",
  "DescribeQuorumRequestTest#testDescribeQuorum",
  "ProduceRequestTest#testProduceWithTimestampTooNew",
  "ProduceRequestTest#testProduceWithTimestampTooOld",
];

/** The ways in which a test passes. */
export const PASSES = {
  passed: "Every assertion held.",
  wording: "Only with the wording of error messages ignored.",
};

/** The reasons for which a test is not counted. Selection.java skips most of them. */
export const SKIPS = {
  unsupported: "The test's name or variant has streams groups or delegation tokens.",
  combined:
    "The second layout of a test that exists for both separate controllers and combined nodes, nearly always the latter.",
  noCluster: "The test passes, but starts no node, so it shows nothing about Holdfast.",
};

/** Whether the two values of a failed `assertEquals` consist of the same fields. */
function differsOnlyInOrder(message: string): boolean {
  const values = /expected: <(.+)> but was: <(.+)>$/.exec(message);
  const fieldsOf = (value: string) =>
    value
      .split(/[\s,()[\]]+/)
      .sort()
      .join();
  return values !== null && fieldsOf(values[1]!) === fieldsOf(values[2]!);
}
