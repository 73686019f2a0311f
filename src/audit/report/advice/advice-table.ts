import type {
  Library,
  ClientChange,
  Fix,
  Framework,
  GeneralChange,
} from "../../checks/results/cause.ts";
import type { Principle } from "../../checks/verdict/principle.ts";

// The words for each change. A change is listed only if it has repaired an application of the corpus, which
// test/unit/audit/report/advice/advice-evidence.test.ts names. A config's name appears only if that library's source has it.
// Each text begins with the mistake. Changes that make the same point share its sentence, which a fix then has only once.

/** How one library makes a change. */
export interface Recipe {
  /** The library's own configs, with values as they are written in its language. */
  readonly configs?: Readonly<Record<string, string>>;
  /** Sentences that follow the configs, or replace them. */
  readonly text?: string;
  /** The words that lead to the configs, if the requests do not show that they are needed. */
  readonly condition?: string;
  /** Set if the configs are those of a share group. */
  readonly scope?: "group";
}

/** The words for a change. `unknown` has Kafka's names, and serves each library that is not listed. A framework's words come first. */
interface Row extends Partial<Record<Library | Framework, Recipe>> {
  readonly scope: "producer" | "consumer" | "topic";
  readonly unknown: Recipe;
}

/** A row with configs must list every library, so that none gets a name that it lacks. */
type ConfigRow = Row & Record<Library, Recipe>;

const FIVE_MINUTES_MS = "300000";
const MAX_INT = "2147483647";
const ONLY_AFTER_OUTPUT =
  "only after the output is acknowledged, and only up to the lowest unfinished offset, also at a shutdown or a rebalance.";
const COMMIT_LATER = `Commit ${ONLY_AFTER_OUTPUT}`;
const UNFINISHED =
  "A record is unfinished while it waits in a batch or a queue in memory, in another thread, or in a call that is not awaited.";
const AWAIT_WRITES =
  "Await each write in your handler, and do not swallow its error: kafkajs commits a record when the handler returns, and delivers it again if the handler throws.";
const SEND_AGAIN =
  "When a send fails, send it again, or stop before its input is committed or acknowledged.";
const SKIP_BY_ID = "Give each record a unique id by which consumers can skip duplicates.";
/** Older versions reject a config that they do not know. */
const NEEDS_KAFKA_PYTHON_2_2 = "That needs kafka-python 2.2 or later.";
const WAIT_IF_IDEMPOTENT =
  "If the producer is idempotent, wait for each send to a partition before you start the next.";
/** The retries of one send() all go to the same broker, so more of them only stall the producer while it is down. */
const RETRIES_DO_NOT_HELP = `${SEND_AGAIN} Raising retries does not help after a broker has crashed.`;

/** The Java client's configs, also with the prefixes under which Kafka Streams and Kafka Connect pass them on. */
function java(scope: Row["scope"], configs: Record<string, string>, text = "") {
  const prefixed = (prefix: string): Recipe => ({
    configs: Object.fromEntries(
      Object.entries(configs).map(([name, value]) => [prefix + name, value]),
    ),
    text,
  });
  return {
    scope,
    unknown: prefixed(""),
    java: prefixed(""),
    streams: prefixed(`${scope}.`),
    connect: prefixed(`${scope}.override.`),
  };
}

function set(name: string, value: string, text = ""): Recipe {
  return { configs: { [name]: value }, text };
}

/** An application's own timer looks the same on the wire as auto-commit. */
function noAutoCommit(name: string, value: string): Recipe {
  return {
    ...set(name, value, `Commit in your own code, ${ONLY_AFTER_OUTPUT} ${UNFINISHED}`),
    condition:
      "The group commits on a timer, also past records that are unfinished. If that is auto-commit",
  };
}

const RETRY_OR_STOP =
  "Do not swallow the error of a failed call: retry it until it succeeds, or stop the process. Do not skip the record, not even after many attempts: a later commit would pass it.";
const SKIPS_EVERY_ERROR =
  "That covers every error of the deserializer, so retry a transient one, such as an outage of the schema registry. " +
  "If your own code parses the record, catch the error there.";
const SPRING_WAITS =
  "Finish the work before the @KafkaListener method returns, because the container then commits: wait for the future of each KafkaTemplate.send(), and hand nothing to another thread.";
const CAMEL_MANUAL_COMMIT = {
  autoCommitEnable: "false",
  allowManualCommit: "true",
  kafkaManualCommitFactory:
    "#class:org.apache.camel.component.kafka.consumer.DefaultKafkaManualCommitFactory",
};
const CAMEL_COMMITS =
  "As the last step of the route, call commit() on the KafkaManualCommit in the header KafkaConstants.MANUAL_COMMIT.";
const FASTSTREAM_NACKS = { ack_policy: "AckPolicy.NACK_ON_ERROR" };
/** Each acknowledgement in kombu's transport commits every message that the worker has received. */
const CELERY_IN_TURN = {
  task_acks_late: "True",
  worker_pool: '"solo"',
  worker_prefetch_multiplier: "1",
};

const COMMIT_AFTER_PROCESSING = {
  scope: "consumer",
  spring: { text: SPRING_WAITS },
  camel: {
    text: `Finish the work inside the route, without seda: or wireTap(). ${CAMEL_COMMITS}`,
  },
  faststream: {
    text: "Await the work inside the handler, and use an ack_policy other than ACK_FIRST, with max_workers=1.",
  },
  celery: {
    configs: CELERY_IN_TURN,
    text: "On Kafka, acknowledging one task commits all that the worker has received, so it must take one at a time.",
  },
  unknown: {
    text: `${COMMIT_LATER} ${UNFINISHED} Auto-commit, if it is on, passes a record once it is polled.`,
  },
  streams: { text: "Finish the work on a record before its processor returns." },
  connect: { text: "Let the task's preCommit return only the offsets that it has written." },
  kafkajs: {
    text: `${AWAIT_WRITES} If you commit by hand, or keep records in a batch or a queue in memory, commit ${ONLY_AFTER_OUTPUT}`,
  },
  platformatic: {
    text: `${COMMIT_LATER} With autocommit: false, call message.commit() when the work is done.`,
  },
  sarama: { text: `${COMMIT_LATER} Call MarkMessage only when the work is done.` },
  "kafka-go": {
    text: `${COMMIT_LATER} Use FetchMessage and then CommitMessages, because ReadMessage commits at once.`,
  },
} satisfies Row;

/** The changes that the audit can advise for a client. */
export const CLIENT_CHANGES = {
  "acks-all": {
    ...java("producer", { acks: "all" }),
    librdkafka: set("acks", "all"),
    kafkajs: set("acks", "-1", "Pass acks to each call of send()."),
    platformatic: {
      text: "Pass acks: -1 to each call of send(). The same option of the Producer's constructor is not enough.",
    },
    sarama: set("Producer.RequiredAcks", "sarama.WaitForAll"),
    "kafka-go": set("RequiredAcks", "kafka.RequireAll"),
    "franz-go": set("kgo.RequiredAcks", "kgo.AllISRAcks()"),
    "kafka-python": set("acks", "all"),
    aiokafka: set("acks", "all"),
  } satisfies ConfigRow,

  idempotence: {
    ...java("producer", { "enable.idempotence": "true" }),
    librdkafka: set("enable.idempotence", "true"),
    kafkajs: set("idempotent", "true"),
    platformatic: set("idempotent", "true"),
    sarama: { configs: { "Producer.Idempotent": "true", "Net.MaxOpenRequests": "1" } },
    "kafka-go": {
      text: "kafka-go has no idempotent producer: give each record a unique id by which consumers can skip duplicates.",
    },
    "franz-go": { text: "Remove the option kgo.DisableIdempotentWrite." },
    "kafka-python": set("enable_idempotence", "True", NEEDS_KAFKA_PYTHON_2_2),
    aiokafka: set("enable_idempotence", "True"),
  } satisfies ConfigRow,

  /** For a producer that gave up after few attempts. */
  retries: {
    ...java("producer", { retries: MAX_INT, "delivery.timeout.ms": FIVE_MINUTES_MS }),
    librdkafka: {
      configs: { "message.send.max.retries": MAX_INT, "message.timeout.ms": FIVE_MINUTES_MS },
    },
    kafkajs: { configs: { "retry.retries": "60", "retry.maxRetryTime": "1000" } },
    platformatic: { text: RETRIES_DO_NOT_HELP },
    sarama: set("Producer.Retry.Max", "3000"),
    "kafka-go": set("MaxAttempts", "300"),
    "franz-go": {
      text: "Remove kgo.RecordRetries and kgo.RecordDeliveryTimeout, and produce with a context that outlasts a failover.",
    },
    "kafka-python": set("retries", MAX_INT),
    aiokafka: set("request_timeout_ms", FIVE_MINUTES_MS, "It limits the time for retries."),
  } satisfies ConfigRow,

  /** For a producer whose retries evidently go on, so that only a deadline can have ended them. */
  "delivery-timeout": {
    ...java("producer", { "delivery.timeout.ms": FIVE_MINUTES_MS }),
    librdkafka: set("message.timeout.ms", FIVE_MINUTES_MS),
    kafkajs: { text: SEND_AGAIN },
    platformatic: { text: RETRIES_DO_NOT_HELP },
    sarama: { text: SEND_AGAIN },
    "kafka-go": { text: "Call WriteMessages with a context that outlasts a failover." },
    "franz-go": {
      text: "Remove kgo.RecordDeliveryTimeout, and produce with a context that outlasts a failover.",
    },
    "kafka-python": set("delivery_timeout_ms", FIVE_MINUTES_MS, NEEDS_KAFKA_PYTHON_2_2),
    aiokafka: set("request_timeout_ms", FIVE_MINUTES_MS, "It limits the time for retries."),
  } satisfies ConfigRow,

  "check-results": {
    scope: "producer",
    unknown: { text: `Check the result of every send. ${SEND_AGAIN}` },
    kafkajs: { text: `Do not ignore a send() that rejects. ${SEND_AGAIN}` },
  },

  "flush-on-exit": {
    scope: "producer",
    unknown: { text: "Wait for all pending sends before the process exits, also on SIGTERM." },
    java: { text: "Call close() on the producer before the process exits, also on SIGTERM." },
    librdkafka: { text: "Flush the producer before the process exits, also on SIGTERM." },
    kafkajs: { text: "Await every send before the process exits, also on SIGTERM." },
    sarama: { text: "Call Close on the producer before the process exits, also on SIGTERM." },
    "kafka-go": { text: "Call Close on the Writer before the process exits, also on SIGTERM." },
    "franz-go": { text: "Call Flush before the process exits, also on SIGTERM." },
    "kafka-python": { text: "Call flush() before the process exits, also on SIGTERM." },
    aiokafka: { text: "Await the producer's stop() before the process exits, also on SIGTERM." },
  },

  transactions: {
    scope: "producer",
    unknown: {
      text: "Write the output and commit the input's offsets in one transaction, or let consumers skip duplicates by a unique id.",
    },
    streams: set("processing.guarantee", "exactly_once_v2"),
    "kafka-go": { text: SKIP_BY_ID },
    faust: { text: `${SKIP_BY_ID} Do not rely on exactly_once, which can lose output.` },
  },

  earliest: {
    ...java("consumer", { "auto.offset.reset": "earliest" }),
    librdkafka: set("auto.offset.reset", "earliest"),
    kafkajs: set("fromBeginning", "true", "It is an option of subscribe."),
    platformatic: {
      configs: { mode: '"committed"', fallbackMode: '"earliest"' },
      text: "They are options of consume(), whose default mode ignores committed offsets.",
    },
    sarama: set("Consumer.Offsets.Initial", "sarama.OffsetOldest"),
    "kafka-go": set("StartOffset", "kafka.FirstOffset"),
    "franz-go": set("kgo.ConsumeResetOffset", "kgo.NewOffset().AtStart()"),
    "kafka-python": set("auto_offset_reset", "earliest"),
    aiokafka: set("auto_offset_reset", "earliest"),
  } satisfies ConfigRow,

  "read-committed": {
    ...java("consumer", { "isolation.level": "read_committed" }),
    librdkafka: set("isolation.level", "read_committed"),
    kafkajs: set("readUncommitted", "false"),
    platformatic: set("isolationLevel", "FetchIsolationLevels.READ_COMMITTED"),
    sarama: set("Consumer.IsolationLevel", "sarama.ReadCommitted"),
    "kafka-go": set("IsolationLevel", "kafka.ReadCommitted"),
    "franz-go": set("kgo.FetchIsolationLevel", "kgo.ReadCommitted()"),
    "kafka-python": set("isolation_level", "read_committed", NEEDS_KAFKA_PYTHON_2_2),
    aiokafka: set("isolation_level", "read_committed"),
  } satisfies ConfigRow,

  "commit-after-processing": COMMIT_AFTER_PROCESSING,

  /** Replaces `commit-after-processing` for a consumer that commits on a timer. */
  "no-auto-commit": {
    ...COMMIT_AFTER_PROCESSING,
    java: noAutoCommit("enable.auto.commit", "false"),
    librdkafka: noAutoCommit("enable.auto.commit", "false"),
    "franz-go": {
      text: `${COMMIT_LATER} With kgo.AutoCommitMarks, call MarkCommitRecords when the work is done.`,
    },
    "kafka-python": noAutoCommit("enable_auto_commit", "False"),
    aiokafka: noAutoCommit("enable_auto_commit", "False"),
    spring: { ...noAutoCommit("enable.auto.commit", "false"), text: SPRING_WAITS },
    camel: { configs: CAMEL_MANUAL_COMMIT, text: CAMEL_COMMITS },
    faststream: {
      configs: FASTSTREAM_NACKS,
      text: "The default, ACK_FIRST, commits a record whether or not its handler has finished.",
    },
  } satisfies ConfigRow,

  /** For a consumer that has gone past a record after a call to a dependency had failed. */
  "retry-or-stop": {
    scope: "consumer",
    unknown: { text: RETRY_OR_STOP },
    spring: {
      text:
        "Let the exception leave the @KafkaListener method, and declare a bean new DefaultErrorHandler(new FixedBackOff(1000, " +
        "FixedBackOff.UNLIMITED_ATTEMPTS)). The default handler tries ten times without a pause, then logs the record and commits it.",
    },
    camel: {
      configs: { breakOnFirstError: "true", ...CAMEL_MANUAL_COMMIT },
      text: `${CAMEL_COMMITS} Do not mark the exception as handled. By default, Camel logs a failed exchange and commits past it.`,
    },
    faststream: {
      configs: FASTSTREAM_NACKS,
      text: "Let the exception leave the handler: the record is then read again. The other automatic policies commit it.",
    },
    celery: {
      configs: CELERY_IN_TURN,
      text: "Retry the call inside the task until it succeeds. A task that fails is acknowledged, and on Kafka later tasks commit past a retry that waits for its countdown.",
    },
    nestjs: {
      text: `${AWAIT_WRITES} In a @MessagePattern handler, throw a KafkaRetriableException.`,
    },
    kafkajs: {
      text: `${AWAIT_WRITES} If eachBatch returns early, as at a shutdown, set eachBatchAutoResolve to false. Exit on a CRASH event whose restart is false.`,
    },
  },
  /** For a consumer that has gone past a record whose schema it could not fetch. */
  "retry-schema-lookup": {
    scope: "consumer",
    unknown: {
      text: "Skip a record only if its bytes are invalid. If the serializer or deserializer cannot reach the schema registry, or gets a 5xx status, retry the record until it succeeds, or stop the process without committing it.",
    },
  },

  /** For a consumer that stops at a record that it cannot parse. */
  "set-aside-invalid": {
    scope: "consumer",
    unknown: {
      text:
        "Unless the application is meant to stop here, catch the error for each record, keep the record in a dead letter " +
        "topic (--or-expect) or log it, and go on. Do that only for errors that a retry cannot cure.",
    },
    spring: set(
      "value.deserializer",
      "org.springframework.kafka.support.serializer.ErrorHandlingDeserializer",
      "Name your present deserializer in spring.deserializer.value.delegate.class. The error handler then logs the record " +
        `and goes on, or keeps it with a DeadLetterPublishingRecoverer (--or-expect). ${SKIPS_EVERY_ERROR}`,
    ),
    streams: set(
      "deserialization.exception.handler",
      "org.apache.kafka.streams.errors.LogAndContinueExceptionHandler",
      `Before Kafka 4.0, the name begins with "default.". ${SKIPS_EVERY_ERROR}`,
    ),
  },

  // The workarounds of client-bug-table.ts, each for one library.
  "no-rebootstrap": { scope: "producer", unknown: set("metadata.recovery.strategy", "none") },
  "one-partition-per-send": {
    scope: "producer",
    unknown: {
      text:
        "Give each send() the records of one partition only. Or, unless the producer is idempotent, create it with retry: { retries: 0 } " +
        `and repeat a failed send() in your own code. Neither more retries nor idempotence prevents this loss. ${WAIT_IF_IDEMPOTENT}`,
    },
  },
} satisfies Record<ClientChange, Row>;

const EXPLICITLY =
  "With implicit acknowledgement, which is the default, the next poll accepts every record, so acknowledge each yourself (share.acknowledgement.mode=explicit).";
const RENEW =
  "Renew the lock meanwhile if the client can (AcknowledgeType.RENEW, kgo.AckRenew), which confluent-kafka cannot yet.";
const GROUP_CONFIG =
  "It is a config of the group, and not of the client: set it with kafka-configs.sh --alter --group before the first consumer starts, and in a run with --group.";

function setOnGroup(name: string, value: string): Recipe {
  return { ...set(name, value, GROUP_CONFIG), scope: "group" };
}

/** The changes that are the same with every library: the configs of a topic or a share group, or sentences. */
export const GENERAL_CHANGES: Readonly<Record<GeneralChange, Recipe | string>> = {
  "min-isr-2": set("min.insync.replicas", "2", "That needs a replication factor of 3."),
  fsync: set("flush.messages", "1"),
  "no-unclean-election": set("unclean.leader.election.enable", "false"),
  "drop-nothing":
    "Find the path on which the application discards a record, such as a filter, a full queue or a swallowed error, and wait or retry there. " +
    "If it does so on purpose, supply input that it keeps (--value), or name the place where such records go (--or-expect).",
  "copy-records":
    "Give each record its own buffer, array or object. One that is reused while it waits in a queue or a batch is overwritten by the next record.",
  "wait-for-ack":
    "Accept an input, or commit its offset, only after the broker has acknowledged its record. Check the " +
    "result of every send, and retry a failed one or report it to the caller.",
  "wait-for-each-send":
    "Wait for each send to a partition before you start the next. Give each record a key or a partition, so that its retry goes to the same partition.",
  "use-outbox":
    "Write each input to one place, and derive the other outputs from there: store the event in the same database transaction as the row, and let a relay publish it (a transactional outbox).",
  "repeat-transaction":
    "Check the result of every statement and of the commit. Unless the commit has succeeded, repeat the whole transaction with all its records, " +
    "or stop the process. Commit or acknowledge the input only with the transaction or after it.",
  "position-with-output":
    "Save the position in the same transaction as the output, on the same connection, or else only after the output is durable. Repeat a transaction that has not committed.",
  "repeatable-work":
    "Make the processing of a record repeatable. If its first step is already done (a duplicate key, or a mark that it was seen), still do " +
    "the remaining steps, for example after ON CONFLICT DO NOTHING. Mark a record as done only with its last output or after it.",
  "durable-state":
    "Store a record that waits for another one durably, for example in a table, before you commit it, and keep it until the output is acknowledged.",
  "keep-stored":
    "Mark a stored record as sent, or delete it, only after its last output is acknowledged: wait for the result of each send. After a restart, resume the pending records, also those that the ended process had claimed.",
  "keep-records":
    "Raise retention.ms and retention.bytes above the longest time for which a record may be unread. In a compacted topic, give each record that must stay a key of its own.",
  "allow-late-rows":
    "Rows do not become visible in the order of their ids or timestamps, so a reader that resumes behind the highest one misses a late row. Mark or delete each row once it is published, and select all others.",
  "allow-offset-gaps":
    "Do not expect consecutive offsets: transaction markers, aborted records and compaction leave gaps. Accept any offset at or above the " +
    "expected one, and go on from the offset of that record. Compare the log's end with the consumer's position, not with its last record.",
  "keep-across-rebalance":
    "Discard no record in a rebalance. Hold those that arrive before a partition is ready, and finish those of a revoked one, or else seek back to the first unprocessed offset.",
  "stable-group":
    "Use the same group id at each start, and in each instance. Do not derive it from a random value, the time or the host name.",
  "group-per-subscription":
    "Give consumers with different topics different group ids, or let each member of the group subscribe to all of its topics.",
  "offsets-in-transaction":
    "Commit the offset of each input in the same transaction as its output, and abort that transaction when its partitions are lost.",
  "idempotent-sink":
    "Make the write idempotent, for example with the input's id as a unique key or as the Idempotency-Key of every attempt.",
  "keep-order":
    "Finish each record, including its retries, before you start the next one of its partition or source.",
  "state-with-offsets":
    "Make the state and the input's position durable together, in one transaction or snapshot, and restore both at each " +
    "start and rebalance. Then each input counts exactly once, also if it is delivered again.",
  "handle-tombstones":
    "Check for a null value before you parse a record, and treat it as the deletion of its key.",
  "resume-or-exit":
    "When a consumer, a producer or its thread ends at an error or stays paused, replace it, or exit so that the process is restarted. " +
    "Otherwise it must be restarted from outside: if a liveness probe does that, mark this finding as known. " +
    "If the process is only slow, raise --recovery-timeout.",
  "discard-read-only":
    "After a failover, a pooled connection can stay alive on a server that has become read-only, so each retry on it fails. " +
    "Discard a connection that gets 25006, or let the pool's check discard one for which SHOW transaction_read_only returns on. Then retry on a new one.",
  upgrade: "Upgrade the client library to a version with the fix.",
  "accept-after-output": `Accept a record only after its output is written, and not while it waits in a pool or a queue. ${EXPLICITLY}`,
  "retry-in-place":
    "Retry a failed call in place until it succeeds, and only then accept the record. A release, an exit and an expired lock each use up a delivery, " +
    `and the record comes back at once. Reject only a record that no retry can cure. ${RENEW} ${EXPLICITLY}`,
  "reject-invalid":
    "Catch the error for each record, reject one that cannot be parsed, and go on. A crash, or a release of the whole poll, uses up a delivery of every record that the worker holds.",
  "finish-within-lock":
    "Finish all records of a poll before their lock expires: poll fewer (max.poll.records with share.acquire.mode=record_limit), " +
    `or raise share.record.lock.duration.ms on the group. ${RENEW}`,
  "dead-letters":
    'To keep what the group gives up, create a topic whose name begins with "dlq.", with errors.deadletterqueue.group.enable=true. ' +
    "On the group, set errors.deadletterqueue.topic.name to it, and errors.deadletterqueue.copy.record.enable=true, without which a dead letter has only headers. " +
    "Name the topic with --or-expect.",
  "group-earliest": setOnGroup("share.auto.offset.reset", "earliest"),
  "group-read-committed": setOnGroup("share.isolation.level", "read_committed"),
};

const BEFORE_IDEMPOTENCE = {
  kafkajs:
    "With idempotence or transactions, kafkajs loses records unless you do three things. Give each record a key or a partition, " +
    "give each send() the records of one partition only, and wait for each send to a partition before you start the next.",
  platformatic: "Make the sends one at a time: with idempotence, 1.35 loses concurrent ones.",
  librdkafka:
    "Wait for the delivery of the first record to each partition before you send more to it: with idempotence, librdkafka can lose a first batch (KAFKA-15591).",
  "franz-go": "Use franz-go 1.22.4 or later: with idempotence, 1.20.6 can lose a record.",
  aiokafka:
    "Await the future of every send(), and replace the producer when one fails: with idempotence, aiokafka's later sends then fail too, and a transaction still commits.",
};
/** No number of retries prevents this loss (kafkajs#1798). */
const BEFORE_RETRYING = `Also give each send() the records of one partition only: kafkajs can resolve a send() although one of its partitions has failed. ${WAIT_IF_IDEMPOTENT}`;
const BEFORE_SENDING_OFFSETS =
  "From librdkafka 2.10 on, give a transactional producer metadata.recovery.strategy=none, or send_offsets_to_transaction() can hang after an outage.";
const BEFORE_CATCHING =
  "Parse each record in your own code, not in a deserializer, after whose exception the consumer can drop valid records or hang.";
const BEFORE_READ_COMMITTED = {
  aiokafka:
    'On a compacted topic, be ready to seek past the error "Control batch did not contain any records", at which aiokafka stops under read_committed.',
  "kafka-go":
    "That is not enough in 0.4.51, whose Reader delivers aborted records at any level (kafka-go#1332).",
};
const BEFORE_UPGRADE =
  "With that, set auto_offset_reset=earliest on the consumer: aiokafka 0.13 and later can ignore the committed offsets when the coordinator moves.";

/** The changes that lead into a known bug of a library, and what avoids it. precautions.test.ts compares each bug with the advice. */
export const PRECAUTIONS: readonly [Fix["changes"], Partial<Record<Library, string>>][] = [
  [["idempotence", "transactions"], BEFORE_IDEMPOTENCE],
  [["transactions", "offsets-in-transaction"], { librdkafka: BEFORE_SENDING_OFFSETS }],
  [["set-aside-invalid", "retry-schema-lookup"], { aiokafka: BEFORE_CATCHING }],
  [["set-aside-invalid", "retry-schema-lookup"], { "kafka-python": BEFORE_CATCHING }],
  [["read-committed"], BEFORE_READ_COMMITTED],
  [["retries", "delivery-timeout"], { kafkajs: BEFORE_RETRYING }],
  [["upgrade"], { aiokafka: BEFORE_UPGRADE }],
];

const KEEP_A_REPLICA =
  "A record or a transaction marker survives only on a replica that has fsynced it. Keep one such replica through every failure, and elect no other.";
const DROP_ABORTED =
  "The consumer must fetch with read_committed, and its client library must drop aborted records. If no transaction writes your input, pass --skip aborted-input.";
const NO_SECOND_EFFECT =
  "An output that is written again must have no second effect, for example because its readers skip an id that they have seen.";

/** Each principle as a rule. It is the advice for a cause to which no tested change applies. */
export const GENERAL_RULES: Readonly<Record<Principle, string>> = {
  "output-first":
    "Commit or accept an input only after each of its outputs is durable, or after it is in a dead letter topic (--or-expect).",
  "repeatable-work": "A second attempt at an input must complete what the first has begun.",
  "allow-late-rows": "A row must be read even if a later one became visible first.",
  "atomic-writes": "An input must reach all of its sinks or none.",
  "acks-all": KEEP_A_REPLICA,
  "durable-log": KEEP_A_REPLICA,
  "read-every-record":
    "A consumer must fetch every record that it passes, so it must not seek or commit ahead. If the log is truncated, it must go back: " +
    "use a client that validates its position (KIP-320), as the Java client does, or allow no unclean election.",
  "keep-working":
    "When a fault is over, the application must return to its usual work by itself, or exit so that it is restarted. " +
    "If it is only slow, raise --recovery-timeout.",
  "skip-invalid":
    "One record must not stop its partition. Process it, or keep it in a dead letter topic (--or-expect).",
  "idempotent-output": NO_SECOND_EFFECT,
  "idempotent-producer": NO_SECOND_EFFECT,
  "keep-order": "A record must be stored before the next one of its partition is sent.",
  "read-committed": DROP_ABORTED,
  "drop-aborted": DROP_ABORTED,
  "end-transactions": "Each transaction must end with a marker in each of its partitions.",
  "bound-work":
    "The records of one poll must fit in memory, and be finished within the poll interval.",
  "right-output": "Each input must count exactly once in the output that --check reads.",
};

/** Returns how a library makes a change, and where its configs belong. */
export function recipeOf(
  change: ClientChange | GeneralChange,
  library: Library,
  framework?: Framework,
): Omit<Recipe, "scope"> & { readonly scope: Row["scope"] | "group" } {
  if (isGeneral(change)) {
    const words = GENERAL_CHANGES[change];
    return { scope: "topic", ...(typeof words === "string" ? { text: words } : words) };
  }
  const row: Row = CLIENT_CHANGES[change];
  return { scope: row.scope, ...(row[framework ?? library] ?? row[library] ?? row.unknown) };
}

function isGeneral(change: ClientChange | GeneralChange): change is GeneralChange {
  return change in GENERAL_CHANGES;
}
