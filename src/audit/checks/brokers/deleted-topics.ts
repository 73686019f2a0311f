import type { RecordedFault, RecordedTopic } from "../../../timeline/source.ts";
import type { Deliveries } from "../inputs/deliveries.ts";
import type { CodedDoubt } from "../findings/doubt.ts";
import { canLoseRecord } from "../evidence/cluster-history.ts";
import type { Evidence } from "../evidence/evidence.ts";
import { readSends, type Send } from "../evidence/sends.ts";

/**
 * Returns a doubt for each deleted topic whose acknowledged records a fault may have lost before the deletion. In a run, a
 * step may remove the records of the feed's topic on purpose.
 */
export function doubtDeletedTopics(
  evidence: Evidence,
  run?: { readonly deliveries: Pick<Deliveries, "source"> },
): CodedDoubt[] {
  const { source, cluster, transactions } = evidence;
  const deleted = source.topics.filter(({ deletedMs }) => deletedMs !== null);
  if (deleted.length === 0 || source.faults.length === 0) return [];
  let removalMs = -Infinity;
  for (const event of source.runEvents())
    if (event.kind === "inputs-removed") removalMs = event.timeMs;
  const retainedFrom = readDeletedOffsets(evidence);
  const isOwed = (send: Send, recordCount: number): boolean =>
    send.outcome === "acknowledged" &&
    !(send.topic === run?.deliveries.source?.topic && send.arrivalMs <= removalMs) &&
    !transactions.isAborted(send, send.arrivalMs, send.resultMs) &&
    send.baseOffset + recordCount > (retainedFrom.get(`${send.topicId}/${send.partition}`) ?? -1);
  const faults = new Map<RecordedTopic, RecordedFault>();
  readSends(source, (send, { identities }) => {
    const topic = deleted.find(({ topicId }) => topicId === send.topicId);
    if (topic === undefined || faults.has(topic) || !isOwed(send, identities.length)) return;
    const isReplicated =
      send.acks === -1 && topic.configs.every((each) => !each.isUncleanElectionEnabled);
    const fault = cluster.faults.find(
      (each) => each.startMs <= (topic.deletedMs ?? 0) && canLoseRecord(each, send, isReplicated),
    );
    if (fault !== undefined) faults.set(topic, fault);
  });
  return Array.from(faults, ([{ name }, { description }]) => ({
    code: "deleted-after-fault",
    topic: name,
    fault: description,
  }));
}

/** Returns, by topic id and partition, the offset below which DeleteRecords has given up the records. */
function readDeletedOffsets({ source }: Evidence): Map<string, number> {
  const offsets = new Map<string, number>();
  for (const event of source.events()) {
    if (event.kind !== "delete-records") continue;
    for (const { topicId, partition, offset } of event.partitions) {
      const key = `${topicId}/${partition}`;
      offsets.set(key, Math.max(offset, offsets.get(key) ?? 0));
    }
  }
  return offsets;
}
