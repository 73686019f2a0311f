// The events that a healthy deployment brings to an application's code, and the default steps that cause them. One event is
// one path in that code. docs/testing/scenarios.md shows this list, and test/field/probes.test.ts checks it on real clients.

/** A callback, an exception or an error event. Its texts are Markdown. */
export type ApplicationEvent = {
  readonly id: string;
  readonly description: string;
  /** Its name in each of the area's clients, in their order. The name is empty or left off if a client hides the event. */
  readonly names: readonly string[];
} &
  /** Each of `steps` is a default step for a service with one instance, and causes the event if `condition` holds. */
  (
    | { readonly steps: readonly string[]; readonly condition?: string }
    /** `reason` says why no default step causes the event. Each of `otherSteps` does. */
    | { readonly reason: string; readonly otherSteps?: readonly string[] }
  );

interface Area {
  /** Empty if all clients show an event by the same code, or by no common name. */
  readonly clients: readonly string[];
  readonly events: readonly ApplicationEvent[];
}

const clients = ["Java", "librdkafka", "kafkajs", "franz-go", "aiokafka"];
const SHORT_TIMEOUT = "the client's timeout is below 12 seconds";

// oxfmt-ignore
export const EVENTS: Readonly<Record<string, Area>> = {
  "Any Kafka client": { clients, events: [
    { id: "broker-lost", description: "A broker closes its connection.", steps: ["leader-stays-down"],
      names: ["", "_TRANSPORT", "", "OnBrokerDisconnect"] },
    { id: "brokers-down", description: "No broker can be reached.", steps: ["failover-outage"],
      names: ["", "_ALL_BROKERS_DOWN", "CRASH", "OnBrokerConnect"] },
    { id: "start-without-brokers", description: "The client starts while no broker can be reached.", steps: ["start-in-outage"],
      names: ["TimeoutException", "_TRANSPORT", "KafkaJSNumberOfRetriesExceeded", "Ping", "KafkaConnectionError"] },
    { id: "login-rejected", description: "A login fails while credentials are rotated.", reason: "The default cluster has no logins.",
      names: ["AuthenticationException", "_AUTHENTICATION", "KafkaJSSASLAuthenticationError", "SaslAuthenticationFailed", "KafkaConnectionError"] },
    { id: "throttled", description: "The client exceeds a quota.", reason: "Clients wait by themselves.", otherSteps: ["throttling"],
      names: ["", "throttle_cb", "", "OnBrokerThrottle"] },
    { id: "topic-recreated", description: "A topic is deleted and created again.", reason: "It deletes input.", otherSteps: ["recreated-topic"],
      names: ["", "UNKNOWN_TOPIC_OR_PART", "UNKNOWN_TOPIC_OR_PARTITION", "UnknownTopicID"] },
  ] },
  Consumer: { clients, events: [
    { id: "revoked", description: "A rebalance revokes the partitions.", steps: ["revocation", "group-events"],
      names: ["onPartitionsRevoked", "on_revoke", "REBALANCING", "OnPartitionsRevoked", "on_partitions_revoked"] },
    { id: "reassigned", description: "A partition goes to another member, and returns.", steps: ["group-events"],
      names: ["onPartitionsAssigned", "on_assign", "GROUP_JOIN", "OnPartitionsAssigned", "on_partitions_assigned"] },
    { id: "new-partition", description: "The assignment has a new partition without a committed offset.", steps: ["added-input-partition"],
      names: ["onPartitionsAssigned", "on_assign", "GROUP_JOIN", "OnPartitionsAssigned", "on_partitions_assigned"] },
    { id: "rebalance-in-handler", description: "A handler that retries learns of a rebalance.", steps: ["retrying/rebalance"],
      names: ["", "", "REBALANCE_IN_PROGRESS", "OnPartitionsCallbackBlocked"] },
    { id: "evicted-at-heartbeat", description: "A heartbeat shows that the member has been evicted.", steps: ["group-events"],
      names: ["onPartitionsLost", "on_lost", "UNKNOWN_MEMBER_ID", "OnPartitionsLost", "on_partitions_revoked"] },
    { id: "evicted-at-commit", description: "A commit is rejected, because the member has been evicted.", steps: ["group-events"],
      names: ["CommitFailedException", "UNKNOWN_MEMBER_ID", "UNKNOWN_MEMBER_ID", "UnknownMemberID", "CommitFailedError"] },
    { id: "commit-in-rebalance", description: "A commit is rejected, because the group is rebalancing.", steps: ["commit-in-rebalance"],
      names: ["RebalanceInProgressException", "REBALANCE_IN_PROGRESS", "REBALANCE_IN_PROGRESS", "RebalanceInProgress", "CommitFailedError"] },
    { id: "commit-failed", description: "A commit fails, because the coordinator is unavailable.", steps: ["stopping/commit-error"],
      condition: "the client does not retry it",
      names: ["RetriableCommitFailedException", "COORDINATOR_NOT_AVAILABLE", "GROUP_COORDINATOR_NOT_AVAILABLE", "CoordinatorNotAvailable"] },
    { id: "poll-too-late", description: "The handler outlasts `max.poll.interval.ms`.", reason: "That needs an `--outage` above the interval.",
      names: ["CommitFailedException", "_MAX_POLL_EXCEEDED", "", "", "CommitFailedError"] },
    { id: "instance-fenced", description: "A successor with the same `group.instance.id` joins.", reason: "The right reaction is to exit.",
      names: ["FencedInstanceIdException", "FENCED_INSTANCE_ID", "", "FencedInstanceID", "FencedInstanceIdError"] },
    { id: "read-denied", description: "Access to the topic or the group is denied while ACLs change.", otherSteps: ["read-rejection"],
      reason: "By default, it stops each Spring Kafka listener for good.",
      names: ["AuthorizationException", "TOPIC_AUTHORIZATION_FAILED", "CRASH", "TopicAuthorizationFailed", "TopicAuthorizationFailedError"] },
    { id: "position-deleted", description: "The log no longer has the position.",
      reason: "It deletes input, and most clients reset the position by themselves.", otherSteps: ["retention", "truncation"],
      names: ["OffsetOutOfRangeException", "_AUTO_OFFSET_RESET", "KafkaJSOffsetOutOfRange", "ErrDataLoss", "OffsetOutOfRangeError"] },
    { id: "invalid-record", description: "A value cannot be deserialized.", steps: ["invalid-input"],
      names: ["RecordDeserializationException", "_VALUE_DESERIALIZATION"] },
    { id: "tombstone", description: "A value is null.", steps: ["invalid-input"], names: [] },
    { id: "unknown-codec", description: "A batch has a codec that the client lacks.", reason: "Your producers may never use it.", otherSteps: ["unusual-input"],
      names: ["", "_NOT_IMPLEMENTED", "KafkaJSNotImplemented", "", "UnsupportedCodecError"] },
    { id: "shutdown", description: "A deployment stops the consumer.", steps: ["application-restart"],
      names: ["WakeupException", "on_revoke", "STOP", "ErrClientClosed", "ConsumerStoppedError"] },
  ] },
  Producer: { clients, events: [
    { id: "write-denied", description: "A write is denied while ACLs change.", steps: ["write-rejection"],
      names: ["TopicAuthorizationException", "TOPIC_AUTHORIZATION_FAILED", "TOPIC_AUTHORIZATION_FAILED", "TopicAuthorizationFailed", "TopicAuthorizationFailedError"] },
    { id: "write-too-large", description: "A broker rejects a record.", steps: ["record-too-large"], condition: "the client cannot split the batch",
      names: ["RecordTooLargeException", "MSG_SIZE_TOO_LARGE", "MESSAGE_TOO_LARGE", "MessageTooLarge", "MessageSizeTooLargeError"] },
    { id: "write-expired", description: "The client stops retrying a write.", steps: ["write-outage"], condition: "its retries end within `--outage`",
      names: ["TimeoutException", "_MSG_TIMED_OUT", "KafkaJSNumberOfRetriesExceeded", "ErrRecordTimeout", "NotEnoughReplicasError"] },
    { id: "buffer-full", description: "The producer's buffer is full.", reason: "The default `--rate` is too low to fill it.",
      names: ["BufferExhaustedException", "_QUEUE_FULL", "", "ErrMaxBuffered", "KafkaTimeoutError"] },
    { id: "sequence-lost", description: "A partition has forgotten an idempotent producer.", reason: "Most clients recover by themselves.",
      otherSteps: ["expired-producer-id"], names: ["", "", "OUT_OF_ORDER_SEQUENCE_NUMBER", "ProducerOnDataLossDetected", "OutOfOrderSequenceNumber"] },
  ] },
  Transactions: { clients, events: [
    { id: "abort-for-write", description: "A write has failed, so the transaction must abort.", steps: ["write-rejection"],
      names: ["KafkaException", "txn_requires_abort", "KafkaJSProtocolError", "OperationNotAttempted", "KafkaError"] },
    { id: "abort-for-offsets", description: "The group rejects the offsets, so the transaction must abort.", steps: ["aborted-transaction"],
      names: ["CommitFailedException", "UNKNOWN_MEMBER_ID", "", "GroupTransactSession.End"] },
    { id: "producer-fenced", description: "The transaction has timed out, or its id has expired or has a new owner.", steps: ["transaction-timeout"],
      names: ["ProducerFencedException", "_FENCED", "INVALID_PRODUCER_EPOCH", "ProducerFenced", "ProducerFenced"] },
    { id: "end-unknown", description: "The commit of a transaction times out, and may have succeeded.", reason: "Clients wait longer than a default outage lasts.",
      names: ["TimeoutException", "_TIMED_OUT", "KafkaJSNumberOfRetriesExceeded", "EndTransaction"] },
  ] },
  PostgreSQL: { clients: [], events: [
    { id: "sql-deadlock", description: "A conflict rolls the transaction back.", steps: ["dependency-error"], names: ["40P01"] },
    { id: "sql-shutdown", description: "The server shuts down during a statement.", steps: ["dependency-down"], names: ["57P01"] },
    { id: "sql-idle-closed", description: "The server closes an idle connection of the pool.", steps: ["dependency-down"], names: ["57P01"] },
    { id: "sql-no-connection", description: "The server rejects new connections.", steps: ["dependency-down"], names: ["57P03"] },
    { id: "sql-commit-unknown", description: "The connection breaks during `COMMIT`.", steps: ["dependency-lost-response"], names: ["ECONNRESET"] },
    { id: "sql-read-only", description: "After a failover, an open connection is read-only.", steps: ["dependency-failover"], names: ["25006"] },
    { id: "sql-timeout", description: "A statement gets no response in time.", steps: ["waiting/none"], condition: SHORT_TIMEOUT, names: [] },
    { id: "sql-overloaded", description: "The server has too many connections, or cannot serialize a transaction.", names: ["53300", "40001"],
      reason: "57P03 and 40P01 take the same paths, unless your code retries only those codes." },
    { id: "sql-cancelled", description: "The server cancels a slow statement.", reason: "The relay holds a statement before the server's timer starts.",
      names: ["57014", "55P03"] },
  ] },
  HTTP: { clients: [], events: [
    { id: "http-unavailable", description: "The service or its proxy is unavailable.", steps: ["dependency-error"], names: ["503"] },
    { id: "http-unauthorized", description: "A key has been rotated.", steps: ["http-401"], names: ["401"] },
    { id: "http-rate-limit", description: "The service limits the rate.", steps: ["http-429"], names: ["429"] },
    { id: "http-late-error", description: "A call takes effect, and fails.", reason: "Most code treats it like a 503.", otherSteps: ["http-500"], names: ["500"] },
    { id: "http-reset", description: "The connection breaks during a call.", steps: ["dependency-lost-response", "dependency-down"], names: ["ECONNRESET"] },
    { id: "http-refused", description: "No server listens.", reason: "The relay accepts each connection, and then resets it.", names: ["ECONNREFUSED"] },
    { id: "http-timeout", description: "A call gets no response in time.", steps: ["waiting/none"], condition: SHORT_TIMEOUT, names: [] },
    { id: "http-failed-item", description: "A bulk API responds with 200, and lists rejected items in the body.", names: [],
      reason: "Each API has its own format, so Holdfast fails only whole calls. Use your own stub to test that your code reads that list." },
  ] },
  "The application's machine": { clients: [], events: [
    { id: "power-loss", description: "It loses power.", names: [],
      reason: "SIGKILL leaves the page cache intact, so a file that was written without fsync survives every step. Check that your code calls fsync before it commits." },
  ] },
};
