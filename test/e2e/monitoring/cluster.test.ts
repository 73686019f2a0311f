import { describe, expect, inject, test } from "vitest";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { withTemporaryFolder } from "../../support/broker-process.ts";
import { START_TIMEOUT_MS, startNodes } from "../../support/clusters.ts";
import { dashboardExpressions } from "../../support/dashboard.ts";
import { kafkaClient } from "../../support/kafkajs-log.ts";
import { retryUntilSuccess } from "../../support/until.ts";
import { Prometheus } from "./prometheus.ts";

const PARTITIONS = [0, 1, 2];
const ORDERS = '{topic="orders"}';
const UNDER_REPLICATED =
  'ALERTS{alertname="HoldfastUnderReplicatedPartitions", alertstate="firing"}';

/** The expressions that hold for the healthy cluster after `useCluster`. */
const HEALTHY = [
  "sum(up) == 3",
  `sum(kafka_cluster_partition_replicascount${ORDERS}) == 9`,
  `sum(kafka_cluster_partition_atminisr${ORDERS}) == 0`,
  `sum(kafka_cluster_partition_underminisr${ORDERS}) == 0`,
  `count(kafka_log_log_logendoffset${ORDERS} == 10) == 9`,
  "count(kafka_server_kafkaserver_linux_disk_read_bytes) == 3",
  "count(kafka_server_kafkaserver_linux_disk_write_bytes) == 3",
  "count(kafka_log_logflushstats_logflushrateandtimems_count > 0) == 3",

  'sum(kafka_server_raftmetrics_current_state{current_state="leader"}) == 1',
  'sum(kafka_server_raftmetrics_current_state{current_state="follower"}) == 2',
  "count(kafka_server_raftmetrics_current_vote == kafka_server_raftmetrics_current_leader) >= 1",
  "min(kafka_server_raftmetrics_current_epoch) == max(kafka_server_raftmetrics_log_end_epoch)",
  "min(kafka_server_raftmetrics_high_watermark) == max(kafka_server_raftmetrics_log_end_offset)",
  "max_over_time(kafka_server_raftmetrics_append_records_rate[10m]) > 0",
  "max_over_time(kafka_server_raftmetrics_fetch_records_rate[10m]) > 0",
  "max_over_time(kafka_server_raftmetrics_commit_latency_avg[10m]) > 0",
  "count(rate(kafka_server_raftchannelmetrics_incoming_byte_total[1m]) > 0) == 3",
  "count(rate(kafka_server_raftchannelmetrics_outgoing_byte_total[1m]) > 0) == 3",
  "count(rate(kafka_server_raftchannelmetrics_request_total[1m]) > 0) >= 2",
  "count(rate(kafka_server_raftchannelmetrics_response_total[1m]) > 0) >= 2",

  // A sum shows that exactly one broker reports each of kafka_exporter's series.
  "sum(kafka_brokers) == 3",
  `sum(kafka_topic_partitions${ORDERS}) == 3`,
  `sum(kafka_topic_partition_current_offset${ORDERS}) == 30`,
  `sum(kafka_topic_partition_in_sync_replica${ORDERS}) == 9`,
  'sum(kafka_consumergroup_current_offset{consumergroup="billing"}) == 12',
  'sum(kafka_consumergroup_lag{consumergroup="billing"}) == 18',
];

describe.skipIf(inject("prometheusDirectory") === null)("Prometheus", () => {
  test("scrapes a cluster, feeds the dashboard, and alerts while a node is down", async () => {
    await using cluster = await startCluster({
      profile: "durable",
      nodes: 3,
      timeoutMs: START_TIMEOUT_MS,
    });
    await withTemporaryFolder(async (folder) => {
      const prometheus = await Prometheus.start(folder, cluster);
      await prometheus.waitFor("sum(up) == 3");
      await useCluster(cluster);
      await prometheus.waitFor(...HEALTHY, ...dashboardExpressions());
      await prometheus.waitFor(`absent(${UNDER_REPLICATED})`);

      // The lag must survive the loss of both the group's coordinator and a partition's leader.
      const victim = await cluster.coordinatorOf({ group: "billing", timeoutMs: START_TIMEOUT_MS });
      await victim.kill();
      await prometheus.waitFor(
        UNDER_REPLICATED,
        "sum(up) == 2",
        `sum(kafka_cluster_partition_atminisr${ORDERS}) == 3`,
        `sum(kafka_topic_partition_under_replicated_partition${ORDERS}) == 3`,
        `sum(kafka_topic_partitions${ORDERS}) == 3`,
        'sum(kafka_consumergroup_lag{consumergroup="billing"}) == 18',
        "sum(kafka_server_replicamanager_isrshrinks_total) >= 3",
        "count(holdfast_leader_elections_total >= 1) == 2",
        ...dashboardExpressions(),
      );

      await startNodes([victim]);
      await prometheus.waitFor(
        `absent(${UNDER_REPLICATED})`,
        "sum(kafka_server_replicamanager_isrexpands_total) >= 3",
      );
      expect(
        await prometheus.query(
          "sum(kafka_controller_controllerstats_uncleanleaderelections_total)",
        ),
      ).toEqual([0]);
      await prometheus.stop();
    });
  });
});

/** Produces ten records to each of three partitions, of which the group "billing" consumes four. */
async function useCluster(cluster: Cluster): Promise<void> {
  await cluster.createTopic("orders", {
    partitions: PARTITIONS.length,
    timeoutMs: START_TIMEOUT_MS,
  });
  const kafka = kafkaClient(...cluster.brokers);
  const producer = kafka.producer({ idempotent: true, maxInFlightRequests: 1 });
  await producer.connect();
  for (const partition of PARTITIONS) {
    const messages = Array.from({ length: 10 }, () => ({ partition, value: "order" }));
    await producer.send({ topic: "orders", messages });
  }
  await producer.disconnect();
  const admin = kafka.admin();
  await admin.connect();
  const partitions = PARTITIONS.map((partition) => ({ partition, offset: "4" }));
  await retryUntilSuccess(() =>
    admin.setOffsets({ groupId: "billing", topic: "orders", partitions }),
  );
  await admin.disconnect();
}
