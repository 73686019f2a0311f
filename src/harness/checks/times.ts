/** The times that can influence a verdict or the length of a run, in milliseconds. */
export const TIMES = {
  // Waiting for the application

  /** The min default recovery timeout. An ordinary circuit breaker stays open for 60 seconds. */
  minRecoveryMs: 90_000,
  /** The max default recovery timeout. A client may announce a timeout that is as good as infinite. */
  maxRecoveryMs: 15 * 60_000,
  /** How long a client may take to reconnect and retry. One that is silent for longer has stopped, or has nothing to send. */
  retryMarginMs: 15_000,
  /** How long an input may trail later ones before its loss is shown as likely. Worker pools reorder by less. */
  likelyLossMs: 3_000,
  /** How long most groups take to commit for the first time. Clients commit automatically every 5 seconds. */
  usualFirstCommitMs: 6_500,
  /** How long any group may take for that. Kafka Streams commits every 30 seconds. */
  maxFirstCommitMs: 35_000,
  /** How long a connected application that does not fetch its input gets to create its output topics. */
  topicCreationMs: 10_000,
  /** How long the run watches a working application, to learn which requests it sends. */
  minSampleMs: 2_000,
  /** How long it watches a slow one, to learn how many outputs an input has. */
  maxSampleMs: 6_000,
  /** The time without faults after a point, in which a client can react to it. */
  pointPauseMs: 400,
  /** The pause between probes without a sink. Each makes the option `check` less exact. */
  rareProbeMs: 10_000,

  // The timeline and the sinks

  /** Each process records an event when it learns of it, so a cause may appear this long after its effect. */
  recordingLagMs: 250,
  /** An error that the application prints this close to an input or to its exit may be about that. */
  complaintMs: 5_000,
  /** How far from a fault its effect may be: the default broker session timeout, rounded up. */
  faultReachMs: 10_000,
  /** Requests that span less than this may be one burst at the start, so no fault is planned for them. */
  steadySpanMs: 1_000,
  /** A first commit that comes sooner after the first fetch shows no interval. Kafka Streams commits at once, and then rarely. */
  minFirstCommitGapMs: 3_000,
  /** How long after a commit its output may take to become visible, as the markers of a transaction do. */
  outputVisibilityMs: 500,
  /** How long after the first output of an input its other outputs are taken to be there too. */
  outputSpreadMs: 1_000,
  /** A sink that the application serves stops with it. Its last response is final if it has stayed the same this long. */
  settledResponseMs: 5_000,
  /** The time limit for each request of the feed and of the readers, because a paused broker never responds. */
  ownRequestTimeoutMs: 10_000,

  // The computed warnings

  /** How long a backlog must last to show the application's speed. A sink is read about once a second. */
  minSpeedSampleMs: 5_000,
  /** Output keeps arriving if it pauses for no longer. A longer pause may be a backoff, in which no commit is due. */
  maxOutputGapMs: 5_000,
  /** How long a group may work without a commit: half as much again as the 30 seconds of Kafka Streams. */
  commitStallMs: 45_000,

  // Kafka and its clients, for the audit of the ledger

  /** The default `delivery.timeout.ms`: how long a running producer may still retry a record. */
  deliveryTimeoutMs: 120_000,
  /** The default `message.timeout.ms`, which is librdkafka's delivery timeout. */
  librdkafkaDeliveryTimeoutMs: 300_000,
  /** No client's request timeout is shorter, so no timeout explains an earlier repetition. */
  minRequestTimeoutMs: 100,
  /** The longest time from a success to its repetition by a retry: twice kafkajs's max backoff. */
  maxRetryDelayMs: 60_000,
  /** The requests for one call of a producer's `send` fail within this time of each other, and may be retried together. */
  sameSendMs: 1_000,
  /** How long a producer may go on sending to a node that has exited, before it updates its metadata. */
  staleMetadataMs: 5_000,
  /** The default `transaction.max.timeout.ms`, for a producer whose InitProducerId is not in the ledger. */
  maxTransactionTimeoutMs: 900_000,
  /** The time that a coordinator gets to abort: by default, it looks for expired transactions every 10 s. */
  abortGraceMs: 15_000,

  // Explorations

  /**
   * How long a trial takes further points. Only its end shows duplicates and saves results, so the first ones are short.
   * A point that outlasts a whole trial begins early, beside other work.
   */
  trialMs: { first: 30_000, later: 90_000 },
  /** How long to wait for a request that an earlier step should provoke. It may never come. */
  provokedTimeoutMs: { recovery: 6_000, shutdown: 6_000, startup: 20_000 },
  /** The pause after a routine event, whose recovery must be seen whole, and after a fault at the first start. */
  longPointPauseMs: 2_000,
  /** Only a point that takes no longer is combined with others, because there are many pairs. */
  quickPointMs: 8_000,
  /** At a shutdown, a longer fault would outlast the time that the application has to exit. */
  quickAtShutdownMs: 3_000,
} as const;
