import { isInternalTopic } from "../protocol/topic-names.ts";
import type { LedgerEvent, PartitionRef, ProduceResultEvent } from "../intercept/ledger/events.ts";
import type { RecordedTopic } from "./source.ts";

/** A partition that a client has used through the proxy. */
export interface UsedPartition {
  readonly topic: string;
  readonly topicId: string;
  readonly partition: number;
  /** Whether a broker has acknowledged, delivered or assigned anything, which shows that the partition existed. */
  hasExisted: boolean;
}

/**
 * Completes the topics of events. The proxy may learn of a topic after a request for it. A topic that it has never
 * seen gets its name as its id.
 */
export class TopicResolver {
  readonly #topics: RecordedTopic[];
  readonly #names: Map<string, string>;

  constructor(topics: readonly RecordedTopic[]) {
    this.#topics = [...topics];
    this.#names = new Map(topics.map(({ topicId, name }) => [topicId, name]));
  }

  /** The sampled topics, and those that only the resolved events name. */
  get topics(): readonly RecordedTopic[] {
    return this.#topics;
  }

  resolve<Ref extends PartitionRef>(ref: Ref, timeMs: number): Ref & { readonly topicId: string } {
    const name = ref.topicId === null ? undefined : this.#names.get(ref.topicId);
    if (ref.topicId !== null && name !== undefined)
      return { ...ref, topic: name, topicId: ref.topicId };
    if (ref.topicId !== null && ref.topic === "") return { ...ref, topicId: ref.topicId };
    const named = this.#topics.filter((each) => each.name === ref.topic);
    const topic = named.find(({ deletedMs }) => timeMs < (deletedMs ?? Infinity)) ?? named.at(-1);
    return { ...ref, topicId: topic?.topicId ?? this.#add(ref) };
  }

  resolveEvent(event: LedgerEvent): LedgerEvent {
    if (!("partitions" in event)) return event;
    const partitions = event.partitions.map((ref) => this.resolve(ref, event.timeMs));
    // Each element has kept its type.
    return { ...event, partitions } as LedgerEvent;
  }

  #add({ topic: name, topicId: id }: PartitionRef): string {
    const topicId = id ?? name;
    this.#topics.push({ topicId, name, createdMs: 0, deletedMs: null, configs: [] });
    this.#names.set(topicId, name);
    return topicId;
  }
}

/** Returns the partitions to which clients produced, or which they fetched, committed or were assigned. */
export function findUsedPartitions(
  events: Iterable<LedgerEvent>,
  resolver: TopicResolver,
): UsedPartition[] {
  const used = new Map<string, UsedPartition>();
  const use = (ref: PartitionRef, timeMs: number): UsedPartition => {
    const { topic, topicId, partition } = resolver.resolve(ref, timeMs);
    const key = `${topicId}.${partition}`;
    const known = used.get(key) ?? { topic, topicId, partition, hasExisted: false };
    used.set(key, known);
    return known;
  };
  const inFlight = new Map<number, readonly UsedPartition[]>();
  for (const event of events) {
    if (event.kind === "produce") {
      inFlight.set(
        event.requestId,
        event.partitions.map((ref) => use(ref, event.timeMs)),
      );
    } else if (event.kind === "produce-result") {
      noteResult(event, inFlight.get(event.requestId) ?? []);
      inFlight.delete(event.requestId);
    } else if (event.kind === "fetch" || event.kind === "assignment") {
      for (const ref of event.partitions) use(ref, event.timeMs).hasExisted = true;
    } else if (event.kind === "offset-commit") {
      for (const ref of event.partitions) use(ref, event.timeMs).hasExisted ||= ref.isAcknowledged;
    }
  }
  return [...used.values()].filter(({ topic }) => !isInternalTopic(topic));
}

function noteResult({ partitions }: ProduceResultEvent, sent: readonly UsedPartition[]): void {
  for (const [index, used] of sent.entries())
    used.hasExisted ||= (partitions[index]?.baseOffset ?? -1) >= 0;
}
