import { flushLimitOf } from "../../../base/flush-config.ts";
import { describeFlushScheduler } from "../../../client/live-topic.ts";
import type { SendRequest } from "../../../client/send-request.ts";
import { retentionOf, type TopicDurability } from "../../../intercept/ledger/metadata-changes.ts";
import { APIS } from "../../../protocol/apis.ts";

/** Kafka's `ConfigResource.Type.TOPIC`. */
const TOPIC_RESOURCE = 2;
const KEYS = [
  "min.insync.replicas",
  "unclean.leader.election.enable",
  "flush.messages",
  "flush.ms",
  "cleanup.policy",
  "retention.ms",
  "message.timestamp.type",
] as const;

/** Reads the configs of topics from the broker `nodeId`. The result lacks a topic if the broker withholds any of its values. */
export async function describeDurability(
  send: SendRequest,
  nodeId: number,
  names: readonly string[],
): Promise<Map<string, TopicDurability>> {
  const found = new Map<string, TopicDurability>();
  if (names.length === 0) return found;
  const { results } = await send(APIS.describeConfigs, 4, {
    resources: names.map((resourceName) => {
      return { resourceType: TOPIC_RESOURCE, resourceName, configurationKeys: KEYS };
    }),
  });
  for (const { errorCode, resourceName, configs } of results) {
    const values = KEYS.map((key) => configs.find(({ name }) => name === key)?.value ?? null);
    if (errorCode !== 0 || values.includes(null)) continue;
    const [minInsyncReplicas, isUnclean, flushMessages, flushMs, cleanupPolicy, retentionMs, type] =
      values;
    found.set(resourceName, {
      minInsyncReplicas: Number(minInsyncReplicas),
      isUncleanElectionEnabled: isUnclean === "true",
      flushMessages: flushLimitOf(flushMessages),
      flushMs: flushLimitOf(flushMs),
      isCompacted: cleanupPolicy?.includes("compact") === true,
      ...retentionOf(Number(retentionMs), String(cleanupPolicy), String(type)),
    });
  }
  const timed = [...found].filter(([, { flushMs }]) => flushMs !== null);
  if (timed.length > 0) {
    const flushScheduler = await describeFlushScheduler(send, nodeId);
    for (const [name, config] of timed) found.set(name, { ...config, flushScheduler });
  }
  return found;
}
