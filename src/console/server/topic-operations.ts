// The operations that describe, create, configure and delete topics.
import { ClusterError } from "../../client/errors.ts";
import { describeTopic } from "../../client/live-topic.ts";
import { explainLiveTopic } from "../../lab/matrix/topic-explanation.ts";
import type { ConsoleInput, ConsoleOperations } from "../api/operations.ts";
import type { Attachment } from "./attachment.ts";
import { nullIfFailed } from "./kafka/errors.ts";
import { configureTopic, createTopic, deleteTopic, readTopicConfigs } from "./kafka/topics.ts";

export function topicOperationsOf(cluster: Attachment) {
  return {
    topic: async ({ topic }) => {
      const { summary } = await cluster.findTopic(topic);
      const { send } = await cluster.anyBroker("read");
      return { configs: await readTopicConfigs(send, topic), ...summary };
    },
    explain: async ({ topic, acks = "all" }) => {
      const { send, nodeId } = await cluster.anyBroker("read");
      return explainLiveTopic(topic, await describeTopic(send, topic, nodeId), acks);
    },
    createTopic: async (input) => {
      await createTopic((await cluster.anyBroker("change")).send, input);
      // A partition has a high watermark once its leader serves it.
      await cluster.waitUntil(({ topics }) => {
        const partitions = topics.get(input.topic)?.partitions;
        return partitions?.every(({ highWatermark }) => highWatermark !== null) === true;
      });
      return {};
    },
    configureTopic: async (input) => {
      await configureTopic((await cluster.anyBroker("change")).send, input);
      await cluster.waitUntil(
        async () => (await hasConfig(cluster, input).catch(nullIfFailed)) ?? true,
      );
      cluster.reader.expireConfigs();
      await cluster.monitor.fresh();
      return {};
    },
    deleteTopic: async ({ topic }) => {
      const { topicId, summary } = await cluster.findTopic(topic);
      if (summary.isInternal) {
        throw new ClusterError("INVALID_ARGUMENT", `Cannot delete topic ${topic}: it is internal.`);
      }
      await deleteTopic((await cluster.anyBroker("change")).send, topic);
      await cluster.waitUntil(({ topics }) => topics.get(topic)?.topicId !== topicId);
      return {};
    },
  } satisfies Partial<ConsoleOperations>;
}

/** Whether the broker that the console reads from has applied a change of configs. */
async function hasConfig(
  cluster: Attachment,
  { topic, config }: ConsoleInput<"configureTopic">,
): Promise<boolean> {
  const configs = await readTopicConfigs((await cluster.anyBroker("read")).send, topic);
  return configs.every(({ name, value, source }) => {
    const wanted = config[name];
    if (wanted === undefined) return true;
    return wanted === null ? source !== "topic" : source === "topic" && value === wanted.trim();
  });
}
