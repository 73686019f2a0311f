// Share consumers in processes of their own, and the set-up of their groups on either target.
import { join } from "node:path";
import type { Cluster, TopicOptions } from "../../../src/index.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import { ClientProgram } from "../../support/client-program.ts";
import { spawnKafkaTool } from "../../support/java.ts";
import { kafkaClient } from "../../support/kafkajs-log.ts";
import { spawnClient } from "../../support/programs.ts";
import { PEERS_FOLDER, spawnPython } from "../../support/python.ts";
import { until } from "../../support/until.ts";
import { request } from "../transactions/requests.ts";

const FOLDER = "test/compat/share";

export const LIBRARIES = ["java", "librdkafka", "franz-go"] as const;
export type Library = (typeof LIBRARIES)[number];

/** With Kafka's heartbeat interval, each new member would wait five seconds for its assignment. */
export const BROKER_CONFIG = {
  "group.share.heartbeat.interval.ms": 200,
  "group.share.min.heartbeat.interval.ms": 200,
  "share.coordinator.state.topic.num.partitions": 1,
  "offsets.topic.num.partitions": 1,
  "transaction.state.log.num.partitions": 1,
};

/**
 * A share consumer of the topic that has the name of its group. A record's value tells it how to acknowledge:
 * `reject`, `release`, `release-once`, or anything else to accept. It leaves when it reads a line. It prints:
 *
 * - `got PARTITION@OFFSET DELIVERY_COUNT` for each delivery
 * - `done PARTITION@OFFSET` when the broker has confirmed an accept or a reject
 * - `error NAME` for an acknowledgement that has failed
 */
export class Worker extends ClientProgram {
  constructor(library: Library, { bootstrapServers }: Cluster, group: string) {
    const spawn = {
      java: () => spawnKafkaTool(`${FOLDER}/ShareWorker.java`, [bootstrapServers, group]),
      librdkafka: () => spawnPython(`${FOLDER}/worker.py`, bootstrapServers, group),
      "franz-go": () =>
        spawnClient(join(PEERS_FOLDER, "compat-franz-go"), [bootstrapServers, "share", group]),
    };
    super(library, spawn[library]());
  }

  /** Returns the rest of each line that starts with a word. */
  printed(word: "got" | "done"): string[] {
    return this.lines.flatMap((line) =>
      line.startsWith(`${word} `) ? line.slice(word.length + 1) : [],
    );
  }

  async leave(): Promise<void> {
    this.sendEmptyLine();
    await this.finish();
  }
}

/** Creates a topic, and configures the share group of the same name to read it from the start. */
export async function createQueue(
  cluster: Cluster,
  name: string,
  groupConfig: Record<string, string> = {},
  topic: TopicOptions = {},
): Promise<void> {
  await cluster.createTopic(name, { partitions: 1, ...topic });
  await cluster.configureGroup(name, { "share.auto.offset.reset": "earliest", ...groupConfig });
}

/** Writes one batch to partition 0 with kafkajs. The keys are `key-0`, `key-1` and so on. */
export async function produce(cluster: Cluster, topic: string, values: string[]): Promise<void> {
  const producer = kafkaClient(...cluster.brokers).producer({ idempotent: true });
  await producer.connect();
  const messages = values.map((value, index) => ({
    partition: 0,
    key: `key-${index}`,
    value,
    headers: { origin: "test" },
  }));
  await producer.send({ topic, messages }).finally(() => producer.disconnect());
}

/** Waits until the share coordinator has stored that the group has finished every record of its topic. */
export async function untilFinished(
  cluster: Cluster,
  group: string,
  workers: readonly Worker[],
  partitionCount = 1,
): Promise<void> {
  const describe = async () => {
    const coordinator = await cluster.coordinatorOf({ group });
    const body = { groups: [{ groupId: group, topics: null }] };
    const { groups } = await request(coordinator, APIS.describeShareGroupOffsets, 1, body);
    return groups[0]!.topics[0]?.partitions ?? [];
  };
  await until(
    async () => {
      for (const worker of workers) worker.assertNotFailed();
      const partitions = await describe();
      return partitions.length === partitionCount && partitions.every(({ lag }) => lag === 0);
    },
    `group ${group} has no lag`,
    async () =>
      [JSON.stringify(await describe()), ...workers.map((each) => each.describe())].join("\n"),
  );
}
