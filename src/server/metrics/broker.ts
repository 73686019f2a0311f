import type { Clock } from "../../base/clock.ts";
import { TimeSlice } from "../../base/time-slice.ts";
import { errorName } from "../../protocol/errors/kafka-error.ts";
import type { FetchSessions } from "../../replica/fetch/sessions.ts";
import { type HostedTopic, trafficOf } from "../../replica/hosted-topic.ts";
import {
  addTraffic,
  noTraffic,
  type TrafficCounters,
} from "../../replica/partition/traffic-counters.ts";
import type { Dispatcher } from "../api/dispatch.ts";
import type { TimeHistogram } from "../api/request-stats.ts";
import type { Listeners } from "../network/listeners.ts";
import type { TransactionCoordinator } from "../transaction/coordinator.ts";
import type { VerificationStats } from "../transaction/verifier.ts";
import { consumerGroupMetrics, type ConsumerGroupMetricsParts } from "./consumer-groups.ts";
import { diskMetrics, type DiskMetricsParts } from "./disks.ts";
import { metadataMetrics, type MetadataMetricsParts } from "./metadata.ts";
import { quorumMetrics, type QuorumMetricsParts } from "./quorum.ts";
import { replicaMetrics, type ReplicaMetricsParts } from "./replicas.ts";
import type { Labels, MetricsText } from "./text.ts";
import { topicMetrics } from "./topics.ts";
import type { ClientQuotas } from "../quota/client-quotas.ts";
import { quotaMetrics } from "./quotas.ts";
import { shareLagMetrics, type ShareLagParts } from "./share-lag.ts";
import { shareMetrics, type ShareMetricsSource } from "./shares.ts";
import { transactionMetrics } from "./transactions.ts";
import { authenticationMetrics } from "./authentication.ts";

// Broker metrics. They have the names that jmx_exporter gives Kafka's metrics under the usual rules
// (such as Strimzi's), so existing dashboards and alerts work. Metrics with no Kafka equivalent
// start with `holdfast_`. All values are gathered at scrape time.

/** The sources of the metrics that every node reports, whatever its roles. */
export type NodeMetricsParts = DiskMetricsParts & MetadataMetricsParts & QuorumMetricsParts;

export interface BrokerMetricsParts extends ReplicaMetricsParts {
  readonly clock: Clock;
  readonly node: NodeMetricsParts;
  readonly groups: ConsumerGroupMetricsParts["groups"] & ShareLagParts["groups"];
  readonly peers: ConsumerGroupMetricsParts["peers"];
  readonly dispatcher: Dispatcher;
  readonly fetchSessions: FetchSessions;
  readonly quotas: ClientQuotas;
  readonly listeners: Listeners;
  readonly transactions: Pick<TransactionCoordinator, "stats">;
  readonly shares: ShareMetricsSource & ShareLagParts["shares"];
  readonly verifications: Readonly<VerificationStats>;
  /** The durations of the fsyncs of all partitions' logs. */
  readonly flushTimes: TimeHistogram;
}

const QUANTILES = ["0.50", "0.75", "0.95", "0.98", "0.99", "0.999"] as const;

/** Kafka's BrokerTopicMetrics, as [name, traffic counter, help text]. */
const TOPIC_METRICS: readonly (readonly [string, keyof TrafficCounters, string])[] = [
  ["messagesin", "messagesIn", "Number of records appended by producers."],
  ["bytesin", "bytesIn", "Bytes of record batches appended by producers."],
  ["bytesout", "bytesOut", "Bytes of record batches fetched by consumers."],
  [
    "totalproducerequests",
    "produceRequests",
    "Number of Produce requests, counted once per partition.",
  ],
  [
    "failedproducerequests",
    "failedProduceRequests",
    "Number of failed Produce requests, counted once per partition.",
  ],
  [
    "totalfetchrequests",
    "fetchRequests",
    "Number of Fetch requests, counted once per partition that is not idle in its fetch session.",
  ],
  [
    "failedfetchrequests",
    "failedFetchRequests",
    "Number of failed Fetch requests, counted once per partition.",
  ],
];

/** Writes the metrics that every node has. A node with only the controller role has no others. */
export function nodeMetrics(text: MetricsText, parts: NodeMetricsParts): void {
  metadataMetrics(text, parts);
  quorumMetrics(text, parts);
  diskMetrics(text, parts);
}

/** Gathers the metrics of one broker. */
export class BrokerMetrics {
  readonly #parts: BrokerMetricsParts;

  constructor(parts: BrokerMetricsParts) {
    this.#parts = parts;
  }

  /**
   * Writes all metrics. Yields to the event loop periodically, so that scraping many partitions does
   * not stall requests.
   */
  async write(text: MetricsText): Promise<void> {
    const { clock, node, replicas, groups, peers, shares } = this.#parts;
    const { nodeId, metadata } = node;
    const slice = new TimeSlice(clock);
    await this.#traffic(text, slice);
    await replicaMetrics(text, this.#parts, slice);
    await topicMetrics(text, { nodeId, replicas, image: metadata.image }, slice);
    await consumerGroupMetrics(text, { nodeId, metadata, replicas, groups, peers, clock }, slice);
    await quotaMetrics(text, this.#parts.quotas, clock.nowMs(), slice);
    nodeMetrics(text, node);
    this.#requests(text);
    this.#flushes(text);
    this.#node(text);
    authenticationMetrics(text, this.#parts.listeners.sasl);
    transactionMetrics(text, this.#parts.transactions.stats());
    writeVerifications(text, this.#parts.verifications);
    shareMetrics(text, shares);
    await shareLagMetrics(
      text,
      { nodeId, metadata, replicas, groups, peers, clock, shares },
      slice,
    );
  }

  async #traffic(text: MetricsText, slice: TimeSlice): Promise<void> {
    const prefix = "kafka_server_brokertopicmetrics_";
    if (!text.wants(prefix)) return;
    const { replicas } = this.#parts;
    const topics = [...replicas.topics];
    const byTopic: (readonly [string, TrafficCounters])[] = [];
    for (const topic of topics) {
      if (slice.isOver) await slice.next();
      byTopic.push([topic.name, topicTraffic(topic)]);
    }
    const total = replicas.totalTraffic();
    for (const [metric, field, help] of TOPIC_METRICS) {
      const name = `${prefix}${metric}_total`;
      text.family(name, "counter", help);
      text.sample(name, total[field]);
      for (const [topic, traffic] of byTopic) {
        if (slice.isOver) await slice.next();
        text.sample(name, traffic[field], { topic });
      }
    }
  }

  #requests(text: MetricsText): void {
    const served = [...this.#parts.dispatcher.served].flatMap(({ handler, stats }) =>
      requestNamesOf(stats.api).map((request) => ({ request, handler, stats })),
    );
    const prefix = "kafka_network_requestmetrics_";
    text.family(`${prefix}requests_total`, "counter", "Number of requests received.");
    for (const { request, stats } of served) {
      for (const [version, count] of stats.counts) {
        text.sample(`${prefix}requests_total`, count, { request, version });
      }
    }
    text.family(
      `${prefix}errors_total`,
      "counter",
      "Number of error codes in responses, including NONE.",
    );
    for (const { request, handler } of served) {
      for (const [code, count] of handler.errorCounts) {
        text.sample(`${prefix}errors_total`, count, { request, error: errorName(code) });
      }
    }
    text.family(
      `${prefix}totaltimems`,
      "gauge",
      "Request processing time in milliseconds, over the last one to two minutes.",
    );
    for (const { request, stats } of served) {
      if (stats.times.count === 0) continue;
      this.#quantiles(text, `${prefix}totaltimems`, stats.times, { request });
    }
    text.family(`${prefix}totaltimems_count`, "counter", "Number of completed requests.");
    for (const { request, stats } of served) {
      if (stats.times.count === 0) continue;
      text.sample(`${prefix}totaltimems_count`, stats.times.count, { request });
    }
  }

  #flushes(text: MetricsText): void {
    const { flushTimes } = this.#parts;
    const name = "kafka_log_logflushstats_logflushrateandtimems";
    text.family(
      name,
      "gauge",
      "Time to fsync a partition's log or the journal in milliseconds, over the last one to two minutes. 0 if there was no fsync.",
    );
    this.#quantiles(text, name, flushTimes, {});
    text.single(
      `${name}_count`,
      "counter",
      "Number of fsyncs of partitions' logs and of the journal.",
      flushTimes.count,
    );
  }

  #quantiles(text: MetricsText, name: string, times: TimeHistogram, labels: Labels): void {
    const nowMs = this.#parts.clock.nowMs();
    for (const quantile of QUANTILES) {
      text.sample(name, times.quantile(Number(quantile), nowMs), { ...labels, quantile });
    }
  }

  #node(text: MetricsText): void {
    const { replicas, fetchSessions, listeners } = this.#parts;
    const purgatory = "kafka_server_delayedoperationpurgatory_purgatorysize";
    text.family(purgatory, "gauge", "Number of delayed requests waiting to complete.");
    text.sample(purgatory, replicas.parkedCounts.produce, { delayedOperation: "Produce" });
    text.sample(purgatory, replicas.parkedCounts.fetch, { delayedOperation: "Fetch" });
    const sessions = "kafka_server_fetchsessioncache_";
    const { sessionCount, partitionCount, evictionCount } = fetchSessions;
    text.single(
      `${sessions}numincrementalfetchsessions`,
      "gauge",
      "Number of incremental fetch sessions.",
      sessionCount,
    );
    text.single(
      `${sessions}numincrementalfetchpartitionscached`,
      "gauge",
      "Number of partitions in incremental fetch sessions.",
      partitionCount,
    );
    text.single(
      `${sessions}incrementalfetchsessionevictions_total`,
      "counter",
      "Number of fetch sessions evicted from the cache.",
      evictionCount,
    );
    const connections = "kafka_server_socket_server_metrics_connection_count";
    text.family(connections, "gauge", "Number of open client connections.");
    for (const [listener, count] of listeners.connectionCounts) {
      text.sample(connections, count, { listener, networkProcessor: 0 });
    }
    text.single(
      "holdfast_connections_refused_total",
      "counter",
      "Number of connections rejected by a connection limit or during shutdown.",
      listeners.rejectedCount,
    );
    text.single(
      "holdfast_memory_budget_used_bytes",
      "gauge",
      "Bytes of in-flight requests and unsent responses, which queued.max.request.bytes limits.",
      listeners.budget.usedBytes,
    );
  }
}

/**
 * Returns the `request` labels of an API. Kafka reports a consumer's Fetch as both Fetch and
 * FetchConsumer.
 */
function requestNamesOf(api: string): readonly string[] {
  return api === "Fetch" ? [api, "FetchConsumer"] : [api];
}

function topicTraffic({ partitions }: HostedTopic): TrafficCounters {
  const traffic = noTraffic();
  for (const partition of partitions.values()) addTraffic(traffic, trafficOf(partition));
  return traffic;
}

function writeVerifications(text: MetricsText, stats: Readonly<VerificationStats>): void {
  const prefix = "kafka_server_addpartitionstotxnmanager_";
  text.single(
    `${prefix}verificationtimems_count`,
    "counter",
    "Number of transactional writes that were verified with a transaction coordinator.",
    stats.count,
  );
  text.single(
    `${prefix}verificationtimems_sum`,
    "counter",
    "Total time that writes have waited for their verification, in milliseconds.",
    stats.totalTimeMs,
  );
  text.single(
    `${prefix}verificationfailurerate_count`,
    "counter",
    "Number of transactional writes whose verification has failed.",
    stats.failureCount,
  );
}
