const INTRODUCTION = `# Metrics

Every node serves its metrics at \`/metrics\` on \`holdfast.admin.address\`. Names that start with \`kafka_\` are those
that Strimzi's rules for the JMX exporter, or kafka_exporter, give to Kafka's metrics. Names that start with \`holdfast_\`
have no equivalent in Kafka. The [monitoring guide](../broker/monitoring.md) has alerts, a dashboard and the differences
from Kafka.

<!-- Generated from the response of a running broker. To update it, run:
UPDATE=1 npx vitest run --project unit test/unit/server/http/admin-http.test.ts -->
`;

/** The sections of the page. A metric belongs to the first one whose pattern matches its name. */
const SECTIONS: readonly (readonly [title: string, pattern: RegExp, text: string])[] = [
  [
    "Replication",
    /^kafka_server_replicamanager_/,
    "Each broker reports on its own replicas. Sum over the brokers for the cluster's value.",
  ],
  [
    "Partitions",
    /^(kafka_cluster|holdfast)_partition_/,
    "Only a partition's leader reports these.",
  ],
  [
    "Logs",
    /^(kafka|holdfast)_log_/,
    "Each broker reports on its own logs, as the leader or as a follower. Every node reports on its log directories.",
  ],
  [
    "Controller",
    /^(kafka_controller_|holdfast_leader_elections_)/,
    "Every node with the controller role reports these. Take the max over the nodes, but the sum of\n`activecontrollercount`.",
  ],
  [
    "Metadata quorum",
    /^(kafka_server_(raft|brokermetadata)|holdfast_metadata_log_)/,
    "Every node has a replica of the metadata log. A node with only the broker role is an observer.",
  ],
  [
    "Consumer groups",
    /^kafka_consumergroup_/,
    "These are kafka_exporter's. Only a group's coordinator reports them.",
  ],
  [
    "Topics",
    /^kafka_(topic_|broker)/,
    "These are kafka_exporter's. A partition's leader reports the partition. The unfenced broker with the lowest id reports\nthe rest, including the partitions that have no leader.",
  ],
  [
    "Share groups",
    /share/,
    "Each broker reports on its own sessions, on the partitions that it leads, and on the groups that it coordinates.",
  ],
  ["Transactions", /transaction|txn/, "Each broker reports on its own coordinator and writes."],
  [
    "Process",
    /linux_disk|idle_percent/,
    "Every node also reports prom-client's default `process_*` and `nodejs_*` metrics, from its first scrape on.",
  ],
  [
    "Clients",
    /^(kafka|holdfast)_/,
    "Each broker reports on its own clients. A `brokertopicmetrics` series without a `topic` label is the broker's total.",
  ],
];

/** Renders docs/reference/metrics.md from a response of `/metrics` in which every metric has a sample. */
export function metricsPage(scrape: string): string {
  const rows = [...scrape.matchAll(/^# HELP (\w+) (.*)\n# TYPE \w+ (\w+)\n((?:\w.*\n)*)/gm)].map(
    ([, name = "", help, type, samples = ""]) => {
      const labels = new Set(Array.from(samples.matchAll(/(\w+)="/g), ([, key]) => `\`${key}\``));
      return {
        section: SECTIONS.find(([, pattern]) => pattern.test(name)),
        text: `| \`${name}\` | ${type} | ${[...labels].join(", ")} | ${help} |\n`,
      };
    },
  );
  const sections = SECTIONS.map((section) => {
    const [title, , text] = section;
    const table = rows.filter((row) => row.section === section).map((row) => row.text);
    return `\n## ${title}\n\n${text}\n\n| Name | Type | Labels | Description |\n| --- | --- | --- | --- |\n${table.join("")}`;
  });
  return INTRODUCTION + sections.join("");
}
