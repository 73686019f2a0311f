import {
  anyCase,
  boolean,
  className,
  clusterWide,
  type ConfigSpec,
  double,
  int,
  internal,
  list,
  long,
  optionalClass,
  optionalInt,
  optionalString,
  password,
  perBroker,
  short,
  string,
  withoutDefault,
} from "./spec.ts";

/**
 * Kafka's configs that have no effect in Holdfast, grouped by reason. They are validated and
 * described as in Kafka, and any that are set are logged at startup. When you implement one, move
 * it to a keys-*.ts file and document it.
 */

const THREADS = keys("Holdfast uses one event loop instead of Kafka's thread pools", {
  "background.threads": clusterWide(int(10, { min: 1 })),
  "group.consumer.assignor.offload.enable": internal(clusterWide(boolean(true))),
  "group.coordinator.background.threads": int(2, { min: 1 }),
  "group.coordinator.threads": int(4, { min: 1 }),
  "log.cleaner.threads": clusterWide(int(1, { min: 0 })),
  "num.io.threads": clusterWide(int(8, { min: 1 })),
  "num.network.threads": clusterWide(int(3, { min: 1 })),
  "num.recovery.threads.per.data.dir": clusterWide(int(2, { min: 1 })),
  "num.replica.alter.log.dirs.threads": optionalInt({}),
  "num.replica.fetchers": clusterWide(int(1, { min: 1 })),
  "remote.log.reader.threads": clusterWide(int(10, { min: 1 })),
  "share.coordinator.threads": int(1, { min: 1 }),
});

const REQUEST_QUEUES = keys(
  "Holdfast has no request queue or purgatory to tune; see queued.max.request.bytes",
  {
    "delete.records.purgatory.purge.interval.requests": int(1, {}),
    "fetch.purgatory.purge.interval.requests": int(1000, {}),
    "producer.purgatory.purge.interval.requests": int(1000, {}),
    "queued.max.requests": int(500, { min: 1 }),
    "share.fetch.purgatory.purge.interval.requests": int(1000, {}),
  },
);

const PAGINATION = keys("DescribeTopicPartitions has a fixed limit of 2000 partitions", {
  "max.request.partition.size.limit": int(2000, { min: 1 }),
});

const QUORUM = keys("nodes communicate over gRPC streams, which do not use this config", {
  "controller.performance.always.log.threshold.ms": internal(long(2000, { min: 0 })),
  "controller.performance.sample.period.ms": internal(long(60000, { min: 100 })),
  "controller.quorum.append.linger.ms": int(25, { min: 0 }),
  "controller.quorum.retry.backoff.ms": int(20, { min: 0 }),
  "controller.socket.timeout.ms": int(30000, {}),
  "initial.broker.registration.timeout.ms": int(60000, {}),
  "metadata.max.idle.interval.ms": int(500, { min: 0 }),
  "request.timeout.ms": int(30000, {}),
  "server.max.startup.time.ms": internal(long("9223372036854775807", { min: 0 })),
  "socket.connection.setup.timeout.max.ms": long(30000, {}),
  "socket.connection.setup.timeout.ms": long(10000, {}),
});

const REPLICATION = keys(
  "leaders push records to followers over gRPC streams, so there are no replica fetchers",
  {
    "alter.log.dirs.replication.quota.window.num": int(11, { min: 1 }),
    "alter.log.dirs.replication.quota.window.size.seconds": int(1, { min: 1 }),
    "replica.fetch.backoff.ms": int(1000, { min: 0 }),
    "replica.fetch.max.bytes": int(1048576, { min: 0 }),
    "replica.fetch.min.bytes": int(1, {}),
    "replica.fetch.response.max.bytes": int(10485760, { min: 0 }),
    "replica.fetch.wait.max.ms": int(500, {}),
    "replica.socket.receive.buffer.bytes": int(65536, {}),
    "replica.socket.timeout.ms": int(30000, {}),
    "replication.quota.window.num": int(11, { min: 1 }),
    "replication.quota.window.size.seconds": int(1, { min: 1 }),
  },
);

const METADATA_LOG = keys(
  "the metadata log is trimmed after each snapshot; see metadata.log.max.record.bytes.between.snapshots",
  {
    "internal.metadata.delete.delay.millis": internal(long(60000, {})),
    "internal.metadata.log.segment.bytes": internal(optionalInt({})),
    "internal.metadata.max.batch.size.in.bytes": internal(int(8388608, {})),
    "metadata.log.segment.bytes": int(1073741824, { min: 8388608 }),
    "metadata.log.segment.ms": long(604800000, {}),
    "metadata.max.retention.bytes": long(104857600, {}),
    "metadata.max.retention.ms": long(604800000, {}),
  },
);

const SNAPSHOTS = keys("controller.quorum.fetch.max.bytes also limits snapshot chunks", {
  "controller.quorum.fetch.snapshot.max.bytes": int(1048576, { min: 1 }),
});

const METRICS = keys("metrics are served in Prometheus format at holdfast.admin.address", {
  "kafka.metrics.polling.interval.secs": int(10, { min: 1 }),
  "kafka.metrics.reporters": list(""),
  "metric.reporters": clusterWide(list("org.apache.kafka.common.metrics.JmxReporter")),
  "metrics.num.samples": int(2, { min: 1 }),
  "metrics.recording.level": string("INFO"),
  "metrics.sample.window.ms": long(30000, { min: 1 }),
  "telemetry.max.bytes": int(1048576, { min: 1 }),
});

const QUOTAS = keys("the controller_mutation_rate quota is not supported", {
  "controller.quota.window.num": int(11, { min: 1 }),
  "controller.quota.window.size.seconds": int(1, { min: 1 }),
});

const TRANSACTIONS = {
  ...keys("a request waits for the previous transaction to complete, instead of being retried", {
    "add.partitions.to.txn.retry.backoff.max.ms": int(100, { min: 0 }),
    "add.partitions.to.txn.retry.backoff.ms": int(20, { min: 1 }),
  }),
  ...keys("a coordinator loads its log in reads of 1 MiB", {
    "transaction.state.log.load.buffer.size": int(5242880, { min: 1 }),
  }),
  ...keys("two-phase commit (KIP-939) is not supported", {
    "transaction.two.phase.commit.enable": boolean(false),
  }),
};

const STREAMS_GROUPS = keys("streams groups are not supported yet", {
  "group.streams.acceptable.recovery.lag": internal(long(10000, { min: 0 })),
  "group.streams.assignment.interval.ms": clusterWide(int(1000, { min: 0 })),
  "group.streams.assignor.offload.enable": internal(clusterWide(boolean(true))),
  "group.streams.assignors": list("sticky"),
  "group.streams.heartbeat.interval.ms": int(5000, { min: 1 }),
  "group.streams.initial.rebalance.delay.ms": int(3000, { min: 0 }),
  "group.streams.max.assignment.interval.ms": int(15000, { min: 0 }),
  "group.streams.max.heartbeat.interval.ms": int(15000, { min: 1 }),
  "group.streams.max.session.timeout.ms": int(60000, { min: 1 }),
  "group.streams.max.size": int(2147483647, { min: 1 }),
  "group.streams.max.standby.replicas": int(2, { min: 0 }),
  "group.streams.max.warmup.replicas": internal(int(20, { min: 0 })),
  "group.streams.min.assignment.interval.ms": int(0, { min: 0 }),
  "group.streams.min.heartbeat.interval.ms": int(5000, { min: 1 }),
  "group.streams.min.session.timeout.ms": int(45000, { min: 1 }),
  "group.streams.min.task.offset.interval.ms": internal(int(15000, { min: 1 })),
  "group.streams.num.standby.replicas": int(0, { min: 0 }),
  "group.streams.num.warmup.replicas": internal(int(2, { min: 0 })),
  "group.streams.rack.aware.assignment.tags": list(""),
  "group.streams.session.timeout.ms": int(45000, { min: 1 }),
  "group.streams.task.offset.interval.ms": internal(int(60000, { min: 1 })),
  "group.streams.topology.description.plugin.class": optionalClass(),
});

const SHARE_GROUPS = keys(
  "the share coordinator runs on the event loop, and loads no Java classes",
  {
    "group.share.assignor.offload.enable": internal(clusterWide(boolean(true))),
    "group.share.dlq.manager.class.name": internal(
      string("org.apache.kafka.server.share.dlq.DefaultShareGroupDLQManager"),
    ),
    "group.share.persister.class.name": internal(
      string("org.apache.kafka.server.share.persister.DefaultStatePersister"),
    ),
    "share.coordinator.append.linger.ms": int(-1, { min: -1 }),
    "share.coordinator.cached.buffer.max.bytes": clusterWide(int(1048588, { min: 524288 })),
    "share.coordinator.load.buffer.size": int(5242880, { min: 1 }),
  },
);

const TLS = keys("TLS is implemented by OpenSSL, and nodes always verify each other's host names", {
  "ssl.endpoint.identification.algorithm": perBroker(string("https")),
  "ssl.keymanager.algorithm": perBroker(string("SunX509")),
  "ssl.protocol": perBroker(string("TLSv1.3")),
  "ssl.secure.random.implementation": perBroker(optionalString()),
  "ssl.trustmanager.algorithm": perBroker(string("PKIX")),
});

const KERBEROS = keys("Kerberos is not supported", {
  "sasl.kerberos.kinit.cmd": perBroker(string("/usr/bin/kinit")),
  "sasl.kerberos.min.time.before.relogin": perBroker(long(60000, {})),
  "sasl.kerberos.principal.to.local.rules": perBroker(list("DEFAULT")),
  "sasl.kerberos.service.name": perBroker(optionalString()),
  "sasl.kerberos.ticket.renew.jitter": perBroker(double(0.05, {})),
  "sasl.kerberos.ticket.renew.window.factor": perBroker(double(0.8, {})),
});

const SASL_LIMITS = keys("a connection may always hold 64 KiB before it has authenticated", {
  "sasl.server.max.receive.size": int(524288, {}),
});

const OAUTH_SCOPES = keys("ACLs do not refer to the scopes of a token", {
  "sasl.oauthbearer.scope.claim.name": string("scope"),
});

const OAUTH_ISSUER = keys("a token's issuer is checked only if an issuer is expected", {
  "sasl.oauthbearer.allow.unverified.issuer": boolean(false),
});

const SASL_CLIENT = keys("nodes reach each other on the controller listener, without SASL", {
  "sasl.client.callback.handler.class": optionalClass(),
  "sasl.login.callback.handler.class": optionalClass(),
  "sasl.login.class": optionalClass(),
  "sasl.login.connect.timeout.ms": optionalInt({}),
  "sasl.login.read.timeout.ms": optionalInt({}),
  "sasl.login.refresh.buffer.seconds": perBroker(short(300, {})),
  "sasl.login.refresh.min.period.seconds": perBroker(short(60, {})),
  "sasl.login.refresh.window.factor": perBroker(double(0.8, {})),
  "sasl.login.refresh.window.jitter": perBroker(double(0.05, {})),
  "sasl.login.retry.backoff.max.ms": long(10000, {}),
  "sasl.login.retry.backoff.ms": long(100, {}),
  "sasl.mechanism.controller.protocol": string("GSSAPI"),
  "sasl.mechanism.inter.broker.protocol": perBroker(string("GSSAPI")),
  "sasl.oauthbearer.assertion.algorithm": anyCase("RS256", ["ES256", "RS256"]),
  "sasl.oauthbearer.assertion.claim.aud": optionalString(),
  "sasl.oauthbearer.assertion.claim.exp.seconds": int(300, { min: 0, max: 86400 }),
  "sasl.oauthbearer.assertion.claim.iss": optionalString(),
  "sasl.oauthbearer.assertion.claim.jti.include": boolean(false),
  "sasl.oauthbearer.assertion.claim.nbf.seconds": int(60, { min: 0, max: 3600 }),
  "sasl.oauthbearer.assertion.claim.sub": optionalString(),
  "sasl.oauthbearer.assertion.file": optionalString(),
  "sasl.oauthbearer.assertion.private.key.file": optionalString(),
  "sasl.oauthbearer.assertion.private.key.passphrase": password(),
  "sasl.oauthbearer.assertion.template.file": optionalString(),
  "sasl.oauthbearer.client.credentials.client.id": optionalString(),
  "sasl.oauthbearer.client.credentials.client.secret": password(),
  "sasl.oauthbearer.jwt.retriever.class": className(
    "org.apache.kafka.common.security.oauthbearer.DefaultJwtRetriever",
  ),
  "sasl.oauthbearer.scope": optionalString(),
  "sasl.oauthbearer.token.endpoint.url": optionalString(),
});

const AUTHORIZER = keys("every client listener waits until the ACLs are loaded", {
  "early.start.listeners": withoutDefault(list("")),
});

const TOKENS = keys("delegation tokens are not supported", {
  "delegation.token.expiry.check.interval.ms": long(3600000, { min: 1 }),
  "delegation.token.expiry.time.ms": long(86400000, { min: 1 }),
  "delegation.token.max.lifetime.ms": long(604800000, { min: 1 }),
  "delegation.token.secret.key": password(),
});

const REMOTE = keys("tiered storage is not supported", {
  "follower.fetch.last.tiered.offset.enable": clusterWide(boolean(false)),
  "remote.log.manager.copy.quota.window.num": int(11, { min: 1 }),
  "remote.log.manager.copy.quota.window.size.seconds": int(1, { min: 1 }),
  "remote.log.manager.fetch.quota.window.num": int(11, { min: 1 }),
  "remote.log.manager.fetch.quota.window.size.seconds": int(1, { min: 1 }),
  "log.local.retention.bytes": clusterWide(long(-2, { min: -2 })),
  "log.local.retention.ms": clusterWide(long(-2, { min: -2 })),
  "log.remote.copy.lag.bytes": clusterWide(long(-1, { min: -1 })),
  "log.remote.copy.lag.ms": clusterWide(long(0, { min: -1 })),
  "remote.fetch.max.wait.ms": clusterWide(int(500, { min: 1 })),
  "remote.list.offsets.request.timeout.ms": clusterWide(long(30000, { min: 1 })),
  "remote.log.index.file.cache.total.size.bytes": clusterWide(long(1073741824, { min: 1 })),
  "remote.log.index.file.cache.ttl.ms": internal(long(900000, { min: -1 })),
  "remote.log.manager.copier.thread.pool.size": clusterWide(int(10, { min: 1 })),
  "remote.log.manager.copy.max.bytes.per.second": clusterWide(
    long("9223372036854775807", { min: 1 }),
  ),
  "remote.log.manager.expiration.thread.pool.size": clusterWide(int(10, { min: 1 })),
  "remote.log.manager.fetch.max.bytes.per.second": clusterWide(
    long("9223372036854775807", { min: 1 }),
  ),
  "remote.log.manager.follower.thread.pool.size": clusterWide(int(2, { min: 1 })),
  "remote.log.manager.task.interval.ms": long(30000, { min: 1 }),
  "remote.log.manager.task.retry.backoff.max.ms": internal(long(30000, { min: 1 })),
  "remote.log.manager.task.retry.backoff.ms": internal(long(500, { min: 1 })),
  "remote.log.manager.task.retry.jitter": internal(double(0.2, { min: 0, max: 0.5 })),
  "remote.log.manager.thread.pool.size": int(2, { min: 1 }),
  "remote.log.metadata.custom.metadata.max.bytes": int(128, { min: 0 }),
  "remote.log.metadata.manager.class.name": string(
    "org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager",
  ),
  "remote.log.metadata.manager.class.path": optionalString(),
  "remote.log.metadata.manager.impl.prefix": string("rlmm.config."),
  "remote.log.metadata.manager.listener.name": optionalString(),
  "remote.log.reader.max.pending.tasks": int(100, { min: 1 }),
  "remote.log.storage.manager.class.name": optionalString(),
  "remote.log.storage.manager.class.path": optionalString(),
  "remote.log.storage.manager.impl.prefix": string("rsm.config."),
});

const SOCKETS = keys("sockets use the defaults of Node.js and the operating system", {
  "socket.listen.backlog.size": int(50, { min: 1 }),
  "socket.receive.buffer.bytes": int(102400, {}),
  "socket.send.buffer.bytes": int(102400, {}),
});

const COORDINATOR = keys("the group coordinator sizes its own batches and buffers", {
  "group.coordinator.append.linger.ms": int(-1, { min: -1 }),
  "group.coordinator.cached.buffer.max.bytes": clusterWide(int(1048588, { min: 524288 })),
  "offsets.load.buffer.size": int(5242880, { min: 1 }),
});

const LOG = keys("Holdfast's storage engine does not need this config", {
  "log.cleaner.io.buffer.load.factor": clusterWide(double(0.9, {})),
  "log.cleaner.io.buffer.size": clusterWide(int(524288, { min: 0 })),
  "log.dir.failure.timeout.ms": long(30000, { min: 1 }),
  "log.flush.start.offset.checkpoint.interval.ms": int(60000, { min: 0 }),
});

const PREALLOCATION = keys("segment files are not preallocated", {
  "log.preallocate": clusterWide(boolean(false)),
});

const UNSTABLE = keys("Holdfast has no unstable API or feature versions", {
  "unstable.api.versions.enable": internal(boolean(false)),
  "unstable.feature.versions.enable": internal(boolean(false)),
});

/** Every Kafka config that is accepted but has no effect, by key. */
export const KEYS_WITHOUT_EFFECT: Readonly<Record<string, ConfigSpec<unknown>>> = {
  ...THREADS,
  ...REQUEST_QUEUES,
  ...PAGINATION,
  ...QUORUM,
  ...REPLICATION,
  ...METADATA_LOG,
  ...SNAPSHOTS,
  ...METRICS,
  ...QUOTAS,
  ...TRANSACTIONS,
  ...STREAMS_GROUPS,
  ...SHARE_GROUPS,
  ...TLS,
  ...KERBEROS,
  ...SASL_LIMITS,
  ...OAUTH_SCOPES,
  ...OAUTH_ISSUER,
  ...SASL_CLIENT,
  ...AUTHORIZER,
  ...TOKENS,
  ...REMOTE,
  ...SOCKETS,
  ...COORDINATOR,
  ...LOG,
  ...PREALLOCATION,
  ...UNSTABLE,
};

/** Returns the log message for ignored keys that share a reason. */
export function ignoredKeysMessage(names: readonly string[], reason: string): string {
  return `Ignoring ${names.join(", ")}: ${reason}`;
}

function keys(
  reason: string,
  table: Readonly<Record<string, ConfigSpec<unknown>>>,
): Readonly<Record<string, ConfigSpec<unknown>>> {
  const ignored = { noEffectReason: reason, doc: `No effect: ${reason}.` };
  return Object.fromEntries(
    Object.entries(table).map(([key, spec]) => [key, { ...spec, ...ignored }]),
  );
}
