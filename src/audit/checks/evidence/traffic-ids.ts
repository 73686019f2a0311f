// Finds the ids of a test's traffic (`keepSending`) in the ledger.
import { findIds } from "../../../client/record-ids.ts";
import { isInternalTopic } from "../../../protocol/topic-names.ts";
import type { AuditSource } from "../../../timeline/source.ts";
import type { TrafficTopics } from "../results/types.ts";
import type { IdSearch } from "./id-histories.ts";
import { identifyRecords } from "./identity.ts";

/** Returns a search that numbers these ids from 0. */
export function searchFor(ids: readonly string[]): IdSearch {
  const indexes = new Map(ids.map((id, index) => [id, index]));
  return {
    beginPass: () => (_, records, at) =>
      findIds(records.fieldsAt(at)).ids.flatMap((id) => indexes.get(id) ?? []),
  };
}

/** Returns the `known` topics and each other one that was sent one of the ids, whether or not it has stored that. */
export function findTrafficTopics(
  source: Pick<AuditSource, "topics" | "events">,
  ids: readonly string[],
  known: readonly string[],
): TrafficTopics {
  const [own, topics] = [new Set(ids), new Set(known)];
  const names = new Map<string | null, string>(source.topics.map((at) => [at.topicId, at.name]));
  const showsIds = new Map<string, boolean>();
  for (const event of source.events()) {
    for (const each of event.kind === "produce" ? event.partitions : []) {
      const topic = names.get(each.topicId) ?? each.topic;
      if (topics.has(topic) || isInternalTopic(topic)) continue;
      const records = identifyRecords(topic, each.batch);
      const found = records.identities.flatMap((_, at) => findIds(records.fieldsAt(at)).ids);
      showsIds.set(topic, found.length > 0 || showsIds.get(topic) === true);
      if (found.some((id) => own.has(id))) topics.add(topic);
    }
  }
  return { topics: [...topics], hasWritesWithoutId: showsIds.values().some((shows) => !shows) };
}
