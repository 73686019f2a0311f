import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describeQuorum } from "../e2e/quorum/views.ts";
import { KafkaTools } from "../support/kafka-tools.ts";
import type { Cluster } from "./cluster.ts";
import type { Metrics } from "./results.ts";
import { maxGap } from "./statistics.ts";
import { createTopic, untilInSync } from "./topics.ts";

const RECORDS_PER_SECOND = 1000;

/** The time that the producer gets to reach its rate, and later to process the old leader's last acknowledgements. */
const SETTLE_MS = 2000;

const PRODUCER_CONFIG = [
  // The tool turns retries off.
  "retries=2147483647",
  "enable.idempotence=true",
  // A paused node keeps its connections open, so the producer looks for a new leader only after this timeout.
  "request.timeout.ms=1000",
];

/**
 * Sends `signal` to the leader of a partition while kafka-verifiable-producer writes to it, and measures
 * the longest time without an acknowledgement. A paused node is resumed afterwards; a killed one stays down.
 */
export async function measureFailover(
  cluster: Cluster,
  signal: "SIGKILL" | "SIGSTOP",
): Promise<Metrics> {
  const { nodes, folder } = cluster;
  // The leader is never the active controller, so that no round includes a controller election.
  const { leaderId: controllerId } = await describeQuorum(nodes[0]!.port);
  const firstLeaderId = controllerId === 1 ? 2 : 1;
  const leader = nodes[firstLeaderId - 1]!;
  const topic = await createTopic(cluster, {
    partitions: 1,
    minIsr: 2,
    hasFsync: true,
    firstLeaderId,
  });

  const configFile = join(folder, "producer.properties");
  writeFileSync(configFile, PRODUCER_CONFIG.join("\n"));
  const args = [
    "--topic",
    topic,
    "--throughput",
    `${RECORDS_PER_SECOND}`,
    "--command-config",
    configFile,
  ];
  const producer = new KafkaTools(cluster).start("kafka-verifiable-producer", args, folder);
  const ackTimesMs = () =>
    producer.named("producer_send_success").map(({ timestamp }) => timestamp);
  const untilAckAfter = (timeMs: number) => producer.until(() => ackTimesMs().at(-1)! > timeMs);

  await producer.until(() => ackTimesMs().length > 0);
  await untilAckAfter(Date.now() + SETTLE_MS);
  const lastAckIndex = ackTimesMs().length - 1;
  process.kill(leader.pid, signal);
  await untilAckAfter(Date.now() + SETTLE_MS);
  await producer.kill();
  assert.deepEqual(producer.named("producer_send_error"), []);

  if (signal === "SIGSTOP") {
    process.kill(leader.pid, "SIGCONT");
    await untilInSync(cluster, topic);
  }
  return { "ms without an ack": maxGap(ackTimesMs().slice(lastAckIndex)) };
}
