/** The times by which a run decides how long to wait for the application, in milliseconds. */
export const TIMES = {
  /** The min default recovery timeout. An ordinary circuit breaker stays open for 60 seconds. */
  minRecoveryMs: 90_000,
  /** The max default recovery timeout. A client may announce a timeout that is as good as infinite. */
  maxRecoveryMs: 15 * 60_000,
  /** How long a client may take to reconnect and retry after a timeout of its own has expired. */
  retryMarginMs: 15_000,
  /** How long to wait for a silent command between steps. It may have nothing more to send. */
  silentCommandMs: 15_000,
  /** A consumer that has sent no Fetch for this long has stopped. Long polls take well under this time. */
  silentConsumerMs: 20_000,
  /** How long an input may trail later ones before its loss is shown as likely. Worker pools reorder by less. */
  likelyLossMs: 3_000,
  /** How long most groups take to commit for the first time. Clients commit automatically every 5 seconds. */
  usualFirstCommitMs: 6_500,
  /** How long any group may take for that. Kafka Streams commits every 30 seconds. */
  maxFirstCommitMs: 35_000,
  /** How long the baseline watches a working application, to learn which requests recur. */
  minSampleMs: 2_000,
  /** How long it watches a slow one, to learn how many outputs an input has. */
  maxSampleMs: 6_000,
  /** The pause between probes without a sink. Each makes the option `check` less exact. */
  rareProbeMs: 10_000,
  /** How long a command must have fetched without writing to count as a consumer. */
  consumerOnlyMs: 1_500,
} as const;
