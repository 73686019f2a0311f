// The result of `holdfast explain`, which the console also shows.
import { describeFlushMs } from "../../base/flush-config.ts";
import type { LiveTopic } from "../../client/live-topic.ts";
import type { Acks } from "./cells.ts";
import { explain, type Explanation, type TopicDurability } from "./explain.ts";

/** The output of `holdfast explain --json`. */
export interface TopicExplanation extends LiveTopic, Explanation {
  readonly topic: string;
  readonly config: TopicDurability;
  /** Facts that limit or qualify the outcomes, as sentences. */
  readonly notes: readonly string[];
}

/** Explains what a topic's records survive when a producer writes them with `acks`. */
export function explainLiveTopic(topic: string, live: LiveTopic, acks: Acks): TopicExplanation {
  const config = { acks, ...live.config };
  // The expectations take only the failure handling from the profile, and all configs from the topic.
  const profile = live.failureHandling === "kafka" ? "kafka" : "durable";
  return { topic, ...live, config, ...explain(config, profile), notes: notesOf(live) };
}

function notesOf({ broker, config, underReplicatedPartitions }: LiveTopic): string[] {
  const { flushMessages, minInsyncReplicas, replicationFactor } = config;
  const interval = describeFlushMs(config);
  const notes = [
    underReplicatedPartitions.length > 0 &&
      `Some replicas are out of sync now. Partitions: ${underReplicatedPartitions.join(", ")}.`,
    minInsyncReplicas > replicationFactor &&
      "min.insync.replicas exceeds the replication factor. Kafka 4 and Holdfast use the replication factor instead; older brokers reject acks=all.",
    (flushMessages ?? 1) > 1 &&
      `With flush.messages=${flushMessages}, fewer than that many records per partition are not fsynced.`,
    interval !== null && `${interval}.`,
    broker === "kafka" &&
      "The outcome of a corrupted batch assumes that an operator restores it from another replica. Kafka does not repair it.",
  ];
  return notes.filter((note) => note !== false);
}
