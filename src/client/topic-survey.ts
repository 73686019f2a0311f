// Decides from the Metadata responses of several brokers which of them leads a partition. One response cannot tell:
// a broker that has lost its link to the controller keeps naming itself as the leader, and keeps serving reads.
import { errorName } from "../protocol/errors/kafka-error.ts";
import type { MetadataResponse } from "../protocol/messages/03-metadata.ts";
import { checked } from "./checked.ts";
import type { SendRequest } from "./send-request.ts";
import { nameOf, type PartitionMetadata } from "./topic-problems.ts";
import { Pending } from "./wait.ts";

/** One broker's response to a request for the topic's metadata. */
export interface BrokerResponse {
  /** The broker that advertises the request's address, or null if none does. A response does not name its sender. */
  readonly nodeId: number | null;
  readonly send: SendRequest;
  readonly metadata: Pick<MetadataResponse, "brokers" | "topics">;
}

/** A partition as its leader describes it, and the function that sends requests to that leader. */
export interface LedPartition {
  readonly partition: PartitionMetadata & { readonly leader: number };
  readonly send: SendRequest;
}

/** The metadata of one topic from all brokers that respond, at about the same time. */
export class TopicSurvey {
  /** Why the other addresses have not responded, as sentences. */
  readonly failures: readonly string[];
  readonly #topic: string;
  readonly #responses: readonly BrokerResponse[];
  /** The responses that have the topic. */
  readonly #views: readonly (BrokerResponse & {
    readonly topic: MetadataResponse["topics"][number];
  })[];

  /** Throws KafkaError if a broker rejects the topic, such as for lack of an ACL. */
  constructor(topic: string, responses: readonly BrokerResponse[], failures: readonly string[]) {
    this.failures = failures;
    this.#topic = topic;
    this.#responses = responses;
    this.#views = responses.flatMap((response) => {
      const found = response.metadata.topics[0];
      const isUnknown = errorName(found?.errorCode ?? 0) === "UNKNOWN_TOPIC_OR_PARTITION";
      return isUnknown ? [] : { topic: checked(found), ...response };
    });
  }

  /** The partitions in order, each with the highest leader epoch that a broker reports. They may be stale. */
  get partitions(): readonly PartitionMetadata[] {
    const count = Math.max(0, ...this.#views.map(({ topic }) => topic.partitions.length));
    return Array.from(
      { length: count },
      (_, index) => this.#newestOf(index)[0]?.partition ?? [],
    ).flat();
  }

  /** The brokers that have the topic. */
  get brokers(): readonly Pick<BrokerResponse, "nodeId" | "send">[] {
    return this.#views;
  }

  /** Returns whether the topic exists. One broker that has it suffices, because the others may have missed its creation. */
  exists(): boolean | Pending {
    if (new Set(this.#views.map(({ topic }) => topic.topicId)).size > 1)
      return new Pending(
        `Topic ${this.#topic} has been created again, and some brokers still have the old one.`,
      );
    if (this.#views.length > 0) return true;
    // A broker that is starting has old metadata or none, and is not among the brokers that it lists.
    const unfenced = this.#responses.filter(({ nodeId, metadata }) =>
      metadata.brokers.some((broker) => broker.nodeId === nodeId),
    );
    const listed = this.#responses.flatMap(({ metadata }) => metadata.brokers);
    const haveAllResponded =
      listed.length > 0 &&
      listed.every((broker) => unfenced.some(({ nodeId }) => nodeId === broker.nodeId));
    return haveAllResponded
      ? false
      : new Pending(
          `A broker that does not respond, or is starting, may have topic ${this.#topic}.`,
        );
  }

  /** Returns a partition if its leader responds, knows that it leads, and cannot have been replaced. */
  findLeader(index: number): LedPartition | Pending {
    const name = nameOf({ topic: this.#topic, partition: index });
    const newest = this.#newestOf(index);
    const own = newest.find(
      ({ nodeId, partition }) => nodeId !== null && nodeId === partition.leader,
    );
    const leader = (own ?? newest[0])?.partition.leader ?? null;
    if (leader === null) return new Pending(`${name} has no leader.`);
    if (own === undefined)
      return new Pending(
        `${name} has the leader node ${leader}, which does not respond, or does not know that it leads.`,
      );
    // A silent member of the ISR may have been elected. Even a majority of the brokers can miss that, because the
    // controllers may be other nodes. A member that is merely down leaves the ISR when the active controller fences it.
    const silent = own.partition.isr.filter((id) =>
      this.#views.every(({ nodeId }) => nodeId !== id),
    );
    if (silent.length === 0) return { partition: { ...own.partition, leader }, send: own.send };
    return new Pending(
      `${name} may have a newer leader than node ${leader}: node ${silent.join(" or ")} is in the ISR, does not ` +
        "respond, and could have replaced it. The ISR cannot shrink without a majority of the controllers.",
    );
  }

  /** Returns the descriptions of a partition that have the highest leader epoch. */
  #newestOf(index: number) {
    const all = this.#views.flatMap(({ nodeId, send, topic }) => {
      const found = topic.partitions.find(({ partitionIndex }) => partitionIndex === index);
      if (found === undefined) return [];
      const partition: PartitionMetadata = {
        topic: this.#topic,
        partition: index,
        leader: found.leaderId < 0 ? null : found.leaderId,
        replicas: found.replicaNodes,
        isr: found.isrNodes,
      };
      return { nodeId, send, partition, leaderEpoch: found.leaderEpoch };
    });
    const maxEpoch = Math.max(...all.map(({ leaderEpoch }) => leaderEpoch));
    return all.filter(({ leaderEpoch }) => leaderEpoch === maxEpoch);
  }
}
