/** The broker configs of Kafka 2.8, 3.9 and 4.0 that Kafka 4.4 lacks, apart from the two families in `isRemovedKey`. */
const REMOVED_KEYS: readonly string[] = `
  advertised.host.name advertised.port auto.include.jmx.reporter broker.id.generation.enable control.plane.listener.name
  controlled.shutdown.max.retries controlled.shutdown.retry.backoff.ms delegation.token.master.key eligible.leader.replicas.enable
  group.coordinator.new.enable group.share.enable group.share.max.groups host.name inter.broker.protocol.version
  leader.imbalance.per.broker.percentage log.message.downconversion.enable log.message.format.version
  log.message.timestamp.difference.max.ms metadata.log.segment.min.bytes offsets.commit.required.acks port quota.consumer.default
  quota.producer.default reserved.broker.max.id share.fetch.max.fetch.records`
  .trim()
  .split(/\s+/);

/** The end of a message that begins with a removed key. */
export const REMOVED_KEY_ADVICE = "no longer exists in Apache Kafka. Remove it.";

/** Whether Kafka has removed this broker config. Such a key is no typo, and one with a similar name means something else. */
export function isRemovedKey(key: string): boolean {
  return REMOVED_KEYS.includes(key) || /^(zookeeper|password\.encoder)\./.test(key);
}
