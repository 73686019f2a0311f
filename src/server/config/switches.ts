/** One situation in which a client can tell Holdfast's own behavior from Apache Kafka's. The texts are Markdown. */
interface KafkaSwitch {
  readonly situation: string;
  /** Holdfast's default behavior. */
  readonly off: string;
  /** Kafka's behavior, and Holdfast's with the switch on. */
  readonly on: string;
}

/**
 * Everything that a node does differently in the `kafka` profile. Each switch is named after Kafka's
 * behavior, and a search for the name finds the code. They are all on or all off: no other
 * combination is tested. Their rows in docs/reference/differences.md are generated from this table.
 */
export const KAFKA_SWITCHES = {
  // Failure detection
  awaitsSessionExpiry: {
    situation: "A broker crashes",
    off: "It is fenced immediately, so writes resume as soon as the client finds the new leader",
    on: "It is fenced when its session expires, by default after up to 9 seconds",
  },
  rejectsEarlyRegistration: {
    situation: "A crashed broker restarts",
    off: "It registers immediately if it has the same log directory",
    on: "It is rejected until its old session has expired",
  },
  hidesFencedBrokers: {
    situation: "A broker has just been fenced",
    off: "Metadata responses list it for 5 more seconds, which speeds up failover in librdkafka",
    on: "Metadata responses leave it out",
  },
  namesRandomController: {
    situation: "A Metadata or DescribeCluster response names the controller",
    off: "The broker names itself, unless it is fenced",
    on: "It names a random unfenced broker, which may have just crashed",
  },
  ignoresReachability: {
    situation: "A broker sends heartbeats, but other nodes cannot connect to it",
    off: "It is fenced if the active controller reaches most unfenced brokers on the remaining nodes (at least one)",
    on: "It stays the leader of its partitions",
  },
  alwaysAwaitsFetchTimeout: {
    situation: "The active controller crashes",
    off: "An election starts immediately",
    on: "An election starts after the fetch timeout, by default 2 seconds",
  },
  ignoresDiskStalls: {
    situation: "The disk of a leader or of the active controller stalls",
    off: "Another node takes over. A partition's leadership moves after 3 seconds, or at session expiry if a write blocks the process",
    on: "It keeps its role",
  },
  keepsStaleLeaders: {
    situation: "A leader's metadata lags",
    off: "Another replica takes over",
    on: "It stays the leader",
  },
  leadsWithoutLease: {
    situation: "A leader is paused or isolated",
    off: "It stops acknowledging, even with `acks=1`, when its connection to the controller breaks, and at the latest 2 seconds before its session expires (its lease). So acknowledgements also wait while a crashed active controller is replaced",
    on: "It acknowledges `acks=1` writes until it learns of its successor, so it can lose more records",
  },
  servesStaleCoordinatorReads: {
    situation:
      "A coordinator, or the leader that a share consumer reads from, has moved and does not know it yet",
    off: "It returns `NOT_COORDINATOR` or `NOT_LEADER_OR_FOLLOWER`",
    on: "It returns its old state, or records that the group has accepted since",
  },
  storesShareStartOffsetLazily: {
    situation:
      "A new share group changes its leader, or closes its last connection to it, before its first acknowledgement",
    off: "It resumes at the offset that `share.auto.offset.reset` has chosen",
    on: "`share.auto.offset.reset` applies again, so `latest` skips the records since",
  },

  // Elections and reassignments
  electsLastKnownLeader: {
    situation: "All replicas crash",
    off: "The most complete log of the last `min.insync.replicas` in sync is elected. Without unclean election, the partition stays offline until all of them are back",
    on: "The last leader is elected, whatever it has lost",
  },
  skipsRecoveryWait: {
    situation: "All replicas crash, and unclean election is enabled",
    off: "The controller waits up to `holdfast.recovery.wait.ms` for a better replica",
    on: "The first replica to return is elected",
  },
  handsOverUncleanly: {
    situation: "The last in-sync replica cannot open its log",
    off: "No unclean election follows",
    on: "An unclean election follows, if enabled",
  },
  publishesDefaultMinIsr: {
    situation: "Only the brokers' files set `min.insync.replicas`",
    off: "The first broker's value becomes cluster-wide",
    on: "The controller's default of 1 becomes cluster-wide",
  },
  clearsElrBelowMinIsr: {
    situation: "`min.insync.replicas` changes while a partition has a leader",
    off: "The ELR is kept if the ISR is below the new value",
    on: "The ELR is cleared",
  },
  reassignsBelowMinIsr: {
    situation: "A reassignment completes or is cancelled",
    off: "Completion waits, and a cancellation fails with `INVALID_REPLICA_ASSIGNMENT`, until `min.insync.replicas` copies remain",
    on: "Committed records can be left with one copy",
  },

  // Replication and storage
  failsOnFullDisk: {
    situation: "A disk is full, or a log directory hits the open file limit",
    off: "The node keeps running. The replica hands over leadership and leaves the ISR, or the partition [resumes when space is free](../broker/recovery.md#if-a-disk-is-full)",
    on: "The log directory is offline until a restart, so a second fault meets fewer replicas",
  },
  exitsWithoutLogDirectory: {
    situation: "The metadata log's directory goes offline, or the last one of `log.dirs`",
    off: "The node exits only for the metadata log's, and only if the cluster has other nodes",
    on: "The node exits",
  },
  ignoresReadErrors: {
    situation: "A read of a segment fails (EIO)",
    off: "The client gets `KAFKA_STORAGE_ERROR`, and the partition's leadership moves. The file is not repaired, so replace the disk",
    on: "The client gets `UNKNOWN_SERVER_ERROR`. The leader keeps its role, and its log directory stays online",
  },
  waitsForFetch: {
    situation: "A follower is slow or paused",
    off: "The leader keeps sending, so `acks=1` records survive its crash if they arrive before the failover",
    on: "The leader sends no more until the follower has written the last records",
  },
  truncatesCommittedRecords: {
    situation: "A leader lacks an in-sync follower's committed records",
    off: "The leader resigns, and copies them back",
    on: "The follower truncates them",
  },
  ignoresMissedPurges: {
    situation: "A follower has missed a tombstone or marker that compaction has removed",
    off: "It copies the log again",
    on: "It keeps the deleted value or the undecided transaction",
  },
  retainsLastBatchOnly: {
    situation: "Compaction removes all records of a producer's batches",
    off: "The last five stay as empty batches, with their markers",
    on: "The last one stays as an empty batch",
  },
  needsFlushScheduler: {
    situation: "A topic sets `flush.ms`",
    off: "It applies without further configs",
    on: "It needs `log.flush.scheduler.interval.ms`, and has no effect in a broker's first 30 seconds",
  },

  // Producing and fetching
  acceptsAnyFirstSequence: {
    situation: "An unknown producer starts at a sequence number above 0",
    off: "It gets `NOT_ENOUGH_REPLICAS` once. A batch with no retry left fails, and kafkajs can reorder concurrent `send()` calls",
    on: "The batch is accepted, even if it overtook the first (KAFKA-15591), except in a KIP-890 transaction",
  },
  trustsAdminClientId: {
    situation: "The client id `__admin_client` writes to an internal topic",
    off: "It gets `INVALID_TOPIC_EXCEPTION`",
    on: "The write is accepted, even a record that no coordinator can load",
  },
  autoCreatesInBackground: {
    situation: "A Metadata request auto-creates a topic",
    off: "The response waits for up to a second, and lists the partitions",
    on: "It gets `UNKNOWN_TOPIC_OR_PARTITION`, on which kafkajs's `subscribe()` throws",
  },
  sendsPartialBatches: {
    situation: "A Fetch reaches a size limit",
    off: "The records end with the last batch that fits",
    on: "The records end at the limit, in the middle of a batch. The first batch stays whole",
  },
  servesStaleFetches: {
    situation: "A consumer fetches from a follower outside the ISR, or beyond a follower's log end",
    off: "It gets `OFFSET_NOT_AVAILABLE`, so it keeps its position and returns to the leader",
    on: "It is served, or beyond the log end gets `OFFSET_OUT_OF_RANGE` and may reset its position",
  },

  // Transactions
  rejectsConcurrentTransactions: {
    situation: "A request meets a completing transaction, or InitProducerId aborts an ongoing one",
    off: "It waits for the markers, for up to 500 ms, and gets the result that a retry would get",
    on: "It usually gets `CONCURRENT_TRANSACTIONS`, and the retry succeeds",
  },
  verifiesTopicsByName: {
    situation: "A transaction writes to a topic that was just recreated",
    off: "It gets `UNKNOWN_TOPIC_OR_PARTITION` until the coordinator knows the new topic's id",
    on: "It is verified by name and accepted, and may get no marker",
  },

  // Committed offsets
  expiresOffsetsWithGroup: {
    situation: "A standalone consumer commits to a group that once had members",
    off: "Retention counts from the commit",
    on: "Retention counts from when the members left",
  },
  matchesOffsetsByName: {
    situation: "A topic is deleted and recreated while the coordinator is down",
    off: "The old offsets are ignored if the request names its topics",
    on: "The old offsets apply to the new topic, unless the consumer uses topic ids",
  },
  writesLegacyOffsets: {
    situation: "OffsetCommit v2 to v4 sets a retention time",
    off: "The offset is stored with its topic id, and with the expiration time in a tagged field that Kafka ignores",
    on: "The offset is stored without its topic id, so a failover just after the topic was recreated can delete it",
  },

  // Consumer groups (KIP-848)
  rejectsRepeatedStaticJoin: {
    situation: "A static KIP-848 member joins again with the same member id",
    off: "It is accepted",
    on: "It gets `UNRELEASED_INSTANCE_ID`",
  },
  keepsSubscriptionOnRejoin: {
    situation: "A static KIP-848 member returns with topic names instead of a regex",
    off: "The regex is dropped",
    on: "It also keeps the regex",
  },
  sendsAssignmentOnce: {
    situation:
      "A KIP-848 member has not confirmed its assignment, or a share group's member has missed a response",
    off: "Every response repeats it",
    on: "Only the response to a full request repeats it",
  },
  keepsHeartbeatInterval: {
    situation: "A member of a KIP-848 group or a share group waits for partitions",
    off: "Its heartbeat interval drops to 500 ms. While a share group's partitions are initialized, it starts at 100 ms, and they are then assigned at once",
    on: "It keeps its heartbeat interval, so a new share group with `share.auto.offset.reset=latest` skips the records of its first 5 seconds",
  },
  throttlesRegexesPerGroup: {
    situation: "A KIP-848 group gets a new regex, or the topics change",
    off: "Each regex is resolved at most once per second",
    on: "The group waits 10 seconds between resolutions, even for a new regex",
  },
  ignoresHeartbeatOrder: {
    situation: "The `uniform` assignor can choose between members",
    off: "It prefers the member whose heartbeat is due first",
    on: "It does not consider their heartbeats",
  },
} satisfies Record<string, KafkaSwitch>;

/** Whether each of `KAFKA_SWITCHES` is on. */
export type Switches = { readonly [Name in keyof typeof KAFKA_SWITCHES]: boolean };

export const ALL_OFF = allSetTo(false);
export const ALL_ON = allSetTo(true);

/** Returns the switches of a node with this config. */
export function switchesOf(config: {
  readonly "holdfast.failure.handling": string | null;
}): Switches {
  return config["holdfast.failure.handling"]?.trim() === "kafka" ? ALL_ON : ALL_OFF;
}

function allSetTo(isOn: boolean): Switches {
  const entries = Object.keys(KAFKA_SWITCHES).map((name) => [name, isOn]);
  return Object.fromEntries(entries) as Switches; // `entries` covers every switch.
}
