// Runs each of Kafka's tools in the image once, against the three nodes of docker/compose.yaml.
import { readFileSync } from "node:fs";
import { describe, expect, inject, test } from "vitest";
import { Containers, shellIn } from "./containers.ts";

const AT = "--bootstrap-server node-1:19092";
const DATA = "/var/lib/kafka/data";
const PARTITION = '"topic": "orders", "partition": 0';

/** Commands and their expected output, in order: later ones read what earlier ones have written. */
const COMMANDS: readonly (readonly [string, RegExp])[] = [
  ["cub kafka-ready -b node-1:19092 3 120; echo ready", /ready/],
  [`kafka-broker-api-versions ${AT} | grep -c 'Produce(0)'`, /^3$/m],
  [`kafka-cluster cluster-id ${AT}`, /Cluster ID: SG9sZGZhc3QtZG9ja2VyMQ/],
  [`kafka-features ${AT} describe`, /metadata\.version.*FinalizedVersionLevel: 4\./],
  [`kafka-metadata-quorum ${AT} describe --status`, /LeaderId:\s+[123]/],
  [`kafka-topics ${AT} --create --topic orders --replica-assignment 1:2:3`, /Created topic/],
  [`kafka-configs ${AT} --alter --topic orders --add-config retention.ms=-1`, /Completed/],
  [`kafka-acls ${AT} --add --allow-principal User:ann --operation Read --topic orders`, /User:ann/],
  [
    `seq 10 | kafka-console-producer ${AT} --topic orders; kafka-get-offsets ${AT} --topic orders`,
    /^orders:0:10$/m,
  ],
  [
    `kafka-console-consumer ${AT} --topic orders --group billing --from-beginning --max-messages 10`,
    /^1\n2\n[^]*\n10\n$/,
  ],
  [`kafka-consumer-groups ${AT} --describe --group billing`, /^billing +orders +0 +10 +10 +0/m],
  [`kafka-groups ${AT} --list`, /^billing +Classic +consumer/m],
  [
    `kafka-streams-application-reset ${AT} --application-id billing --input-topics orders`,
    /Partition: 0 Offset: 0/,
  ],
  [`kafka-verifiable-producer ${AT} --topic orders --max-messages 10`, /"sent":10,"acked":10/],
  [
    `kafka-verifiable-consumer ${AT} --topic orders --group-id audit --max-messages 20`,
    /"maxOffset":19/,
  ],
  [
    `kafka-configs ${AT} --alter --group workers --add-config share.auto.offset.reset=earliest
    kafka-console-share-consumer ${AT} --topic orders --group workers --max-messages 20`,
    /^1\n2\n[^]*\n9\n$/m,
  ],
  [`kafka-share-groups ${AT} --describe --group workers`, /^workers +orders +0 +\d+ +0/m],
  [
    `kafka-verifiable-share-consumer ${AT} --topic orders --group-id checkers --offset-reset-strategy earliest --max-messages 20`,
    /"name":"offsets_acknowledged".*"success":true/,
  ],
  [
    `kafka-transactions ${AT} describe-producers --topic orders --partition 0`,
    /^\d+\s+0\s+-?\d+\s+9\s/m,
  ],
  [
    `kafka-log-dirs ${AT} --describe --topic-list orders --broker-list 1,2,3`,
    /("partition":"orders-0","size":[1-9].*){3}/,
  ],
  [
    `kafka-dump-log --print-data-log --files ${DATA}/orders-0/00000000000000000000.log`,
    /offset: 9 .* payload: 10$/m,
  ],
  [
    `timeout 20 kafka-replica-verification --broker-list node-1:19092 --topics-include orders --time -2 --report-interval-ms 500 || [ $? = 124 ]`,
    /max lag is 0 for partition orders-0 at offset 20/,
  ],
  [
    `echo '{"version": 1, "partitions": [{${PARTITION}, "offset": 5}]}' > /tmp/delete.json
    kafka-delete-records ${AT} --offset-json-file /tmp/delete.json`,
    /low_watermark: 5/,
  ],
  [
    `echo '{"version": 1, "topics": [{"topic": "orders"}]}' > /tmp/topics.json
    kafka-reassign-partitions ${AT} --generate --topics-to-move-json-file /tmp/topics.json --broker-list 1,2,3`,
    /^Proposed partition reassignment configuration\n.*"orders"/m,
  ],
  [
    `echo '{"version": 1, "partitions": [{${PARTITION}, "replicas": [2, 1, 3]}]}' > /tmp/move.json
    kafka-reassign-partitions ${AT} --reassignment-json-file /tmp/move.json --execute`,
    /Successfully started partition reassignment/,
  ],
  [
    `kafka-leader-election ${AT} --election-type preferred --topic orders --partition 0`,
    /Successfully completed/,
  ],
  [
    `kafka-producer-perf-test ${AT} --topic load --num-records 5000 --record-size 100 --throughput -1 --command-property compression.type=zstd`,
    /^5000 records sent/m,
  ],
  [`kafka-consumer-perf-test ${AT} --topic load --num-records 5000 --timeout 60000`, /, 5000, /],
  [
    `kafka-share-consumer-perf-test ${AT} --topic load --group workers --num-records 5000 --timeout 60000`,
    /, 5000, /,
  ],
  [
    `kafka-e2e-latency ${AT} --topic latency --num-records 50 --producer-acks all --record-size 100`,
    /^Avg latency: \d/m,
  ],
  [
    `cp -r ${DATA}/__cluster_metadata-0 /tmp
    kafka-metadata-shell --snapshot $(ls /tmp/__cluster_metadata-0/*.checkpoint | tail -n 1) ls /image/topics/byName`,
    /^orders$/m,
  ],
  [
    `kafka-run-class org.apache.kafka.tools.TopicCommand ${AT} --describe --topic orders`,
    /Leader: 2/,
  ],
];

test("each tool of the image has a command below", () => {
  const tools = readFileSync("docker/kafka/tools.txt", "utf8").match(/^kafka-\S+/gm)!;
  const called = COMMANDS.flatMap(([command]) => command.split(/\s+/));
  expect(tools.filter((tool) => !called.includes(tool))).toEqual([]);
});

describe.skipIf(inject("dockerProblem") !== "")("Kafka's tools in the image", () => {
  test("each gives the right result", async () => {
    const env = {
      KAFKA_AUTHORIZER_CLASS_NAME: "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
      KAFKA_SUPER_USERS: "User:ANONYMOUS",
      KAFKA_AUTO_LEADER_REBALANCE_ENABLE: "false",
      // kafka-metadata-shell reads a snapshot.
      KAFKA_METADATA_LOG_MAX_SNAPSHOT_INTERVAL_MS: 1000,
    };
    await Containers.with(env, async (containers) => {
      await containers.start();
      for (const [command, expected] of COMMANDS) {
        const output = shellIn(`${containers.name}-node-1-1`, command);
        await expect.soft(output, command).resolves.toMatch(expected);
      }
    });
  });
});
