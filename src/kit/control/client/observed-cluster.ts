import type { ClusterObserver } from "../../../client/cluster-observer.ts";
import { ClusterError } from "../../../client/errors.ts";
import type { ConnectionSecurity } from "../../../client/socket.ts";
import type { PartitionId, PartitionMetadata } from "../../../client/topic-problems.ts";
import type { ReadTopicOptions, TopicRecord, WaitOptions } from "../api/types.ts";
import { checkCount, checkTopicName, checkWaitOptions } from "./arguments.ts";
import { type PartitionAnd, withPartition } from "./default-partition.ts";
import { type SendFunction, Traffic, type TrafficOptions } from "./traffic.ts";
import type { TrafficCluster } from "./traffic-topic.ts";

/** The options of {@link observeCluster}. */
export interface ObserveOptions extends ConnectionSecurity, WaitOptions {
  /** The `host:port` of one or more brokers. Give all of them if some may be down at first. */
  readonly brokers: readonly string[];
}

/**
 * A Kafka cluster that something else has started, from {@link observeCluster}. It uses only Kafka's protocol, and
 * creates and changes nothing. Its methods reject with {@link ClusterError}.
 *
 * Each call requests metadata from all brokers, and trusts the highest leader epoch. While a member of the ISR does not
 * respond, that member may have replaced the leader. The call then waits until it responds or has left the ISR.
 *
 * @group Classes
 */
export class ObservedCluster {
  readonly #observer: ClusterObserver;

  /** @internal */
  constructor(observer: ClusterObserver) {
    this.#observer = observer;
  }

  /** Returns the partition's leader. If it has none that responds, waits for an election. Rejects with `NOT_FOUND`. */
  async leaderOf(
    topic: string,
    partition = 0,
    options: WaitOptions = {},
  ): Promise<{ readonly id: number }> {
    checkWaitOptions("leaderOf", options);
    const id = partitionIdOf("leaderOf", topic, partition);
    return { id: await this.#observer.leaderOf(id, options.timeoutMs) };
  }

  /** Like {@link Cluster.waitForIsr}, with the ISR that the partition's leader reports. Rejects with `NOT_FOUND`. */
  async waitForIsr(
    topic: string,
    ...args: PartitionAnd<{ readonly size: number } & WaitOptions>
  ): Promise<PartitionMetadata> {
    const [partition, options] = withPartition(args);
    const id = partitionIdOf("waitForIsr", topic, partition);
    checkWaitOptions("waitForIsr", options, ["size"]);
    checkCount("waitForIsr: size", options.size, 1);
    return this.#observer.waitForIsr(id, options.size, options.timeoutMs);
  }

  /**
   * Returns all committed records of a topic, as {@link Cluster.readTopic} does. It cannot know whether a broker will come
   * back, so while records cannot be committed or read, it waits, and then rejects with `TIMEOUT`.
   */
  async readTopic(topic: string, options: ReadTopicOptions = {}): Promise<readonly TopicRecord[]> {
    checkTopicName("readTopic", topic);
    checkWaitOptions("readTopic", options, ["encoding"]);
    if (![undefined, "utf8", "base64"].includes(options.encoding))
      throw new ClusterError("INVALID_ARGUMENT", 'readTopic: encoding must be "utf8" or "base64"');
    return this.#observer.readTopic(topic, options.encoding, options.timeoutMs);
  }

  /** Calls `send` again and again, each time with a new id, as {@link Cluster.keepSending} does. */
  keepSending(topic: string, send: SendFunction, options: TrafficOptions = {}): Traffic {
    const cluster: TrafficCluster = {
      closed: this.#observer.closed,
      faults: [],
      readIds: (name, from, { timeoutMs }) => this.#observer.readIds(name, from, timeoutMs),
      readGroups: (name) => this.#observer.readGroups(name),
      partitionsOf: (name) => this.#observer.partitionsOf(name),
      diagnose: (name, { start }) => this.#observer.diagnose(name, start),
    };
    return new Traffic(cluster, topic, send, options);
  }

  /** Ends the traffic and closes the connections. The brokers keep running. Idempotent. */
  close(): Promise<void> {
    this.#observer.close();
    return Promise.resolve();
  }

  /** Calls `close` at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

function partitionIdOf(method: string, topic: string, partition: number): PartitionId {
  checkTopicName(method, topic);
  checkCount(`${method}: partition`, partition, 0);
  return { topic, partition };
}
