import { must } from "../../base/assert.ts";
import { delay, SystemClock } from "../../base/clock.ts";
import { ZERO_UUID } from "../../base/ids.ts";
import { type Replica, REPLICAS, topicConfigOf } from "../../lab/matrix/cells.ts";
import type { CellTopic } from "../../lab/matrix/grid.ts";
import type { LeaderChange } from "../../lab/matrix/results.ts";
import { type Api, APIS } from "../../protocol/apis.ts";
import type { Encodable, Infer, Message } from "../../protocol/codec/schema.ts";
import {
  batchNextOffset,
  batchSizeBytes,
  completeBatchesBytes,
} from "../../protocol/records/batch.ts";
import { batchBody, iterateBatchRecords } from "../../protocol/records/record.ts";
import type { Profile } from "../../server/config/profiles.ts";
import type { Cluster } from "../client/cluster.ts";
import { startCluster } from "../client/start-cluster.ts";
import { Connection } from "../../client/connection.ts";

/** The broker session timeout: short, but longer than scheduling delays on a busy machine. */
export const SESSION_MS = 6_000;
/** The leader lease that results from this session timeout (rule `leader-lease`). */
export const LEASE_MS = SESSION_MS - 2_000;
export const FLUSH_INTERVAL_MS = 1_000;
/** The time limit of a start or a wait. It is generous, for busy machines. */
export const TIMEOUT_MS = 180_000;

export const NODE_OF: Readonly<Record<Replica, number>> = { L: 1, F1: 2, F2: 3 };
export const CONTROLLER = 4;

const PREFERRED_ELECTION = 0;
const SAFE_DOWNGRADE = 2;
const REQUEST_MS = 10_000;
const POLL_MS = 50;
const MAX_FETCH_BYTES = 16 * 1024 * 1024;

const BROKER_CONFIG = {
  "broker.session.timeout.ms": SESSION_MS,
  "broker.heartbeat.interval.ms": 500,
  "replica.lag.time.max.ms": 2_500,
  // Each topic has its own flush policy.
  "log.flush.interval.messages": 1_000_000_000,
  "offsets.topic.num.partitions": 1,
  "transaction.state.log.num.partitions": 1,
};
/** Long enough for all restarted replicas to return before the election (rule `best-log-election`). */
const DURABLE_CONFIG = { "holdfast.recovery.wait.ms": 10_000 };

export const clock = new SystemClock();

/** A partition's leader and ISR, from the time at which a follower first reported them. */
export interface PartitionState extends LeaderChange {
  readonly leaderEpoch: number;
  /** Whether the leader's process was running at that time. */
  readonly isLeaderRunning: boolean;
}

/**
 * A cluster of three brokers and one dedicated controller, so that the leader can be partitioned
 * from its followers and still reach the controller. L is the initial leader; F1 and F2 are the
 * followers.
 */
export class LabCluster {
  readonly kit: Cluster;
  readonly #histories = new Map<string, PartitionState[]>();
  readonly #logEvent: (text: string) => void;

  private constructor(kit: Cluster, logEvent: (text: string) => void) {
    this.kit = kit;
    this.#logEvent = logEvent;
  }

  /** `logEvent` receives the nodes' warnings, and each change of a leader or ISR. */
  static async start(profile: Profile, logEvent: (text: string) => void): Promise<LabCluster> {
    const brokers = Object.values(NODE_OF).map((id) => ({ id, roles: ["broker"] as const }));
    const log = (fields: object, message: string): void =>
      logEvent(`node ${String(Reflect.get(fields, "node"))}: ${message}`);
    const kit = await startCluster({
      profile,
      nodes: [...brokers, { id: CONTROLLER, roles: ["controller"] }],
      config: { ...BROKER_CONFIG, ...(profile === "durable" && DURABLE_CONFIG) },
      logger: { debug: () => undefined, info: () => undefined, warn: log, error: log },
      timeoutMs: TIMEOUT_MS,
    });
    return new LabCluster(kit, logEvent);
  }

  /** Returns the states that the waits have seen of a topic's partition, oldest first. */
  historyOf(topic: string): readonly PartitionState[] {
    return this.#histories.get(topic) ?? [];
  }

  /** Polls the partitions until the condition holds. Resolves with false after `ms`. */
  async within(
    ms: number,
    condition: (partitions: readonly PartitionState[]) => boolean | Promise<boolean>,
  ): Promise<boolean> {
    const deadlineMs = clock.nowMs() + ms;
    while (!(await condition(await this.#pollPartitions()))) {
      if (clock.nowMs() > deadlineMs) return false;
      await delay(clock, POLL_MS);
    }
    return true;
  }

  /** Like `within`, but rejects after a generous time. `goal` states the condition in words. */
  async until(goal: string, condition: Parameters<LabCluster["within"]>[1]): Promise<void> {
    if (await this.within(TIMEOUT_MS, condition)) return;
    throw new Error(`Timed out after ${TIMEOUT_MS} ms waiting until ${goal}`);
  }

  untilIsr(goal: string, condition: (isr: readonly number[]) => boolean): Promise<void> {
    return this.until(goal, (partitions) => partitions.every(({ isr }) => condition(isr)));
  }

  /** Blocks traffic from L to the given replicas, so that they receive no new records. */
  async blockReplicationTo(replicas: readonly Replica[]): Promise<void> {
    await Promise.all(
      replicas.map((each) => this.kit.blockLink({ from: NODE_OF.L, to: NODE_OF[each] })),
    );
  }

  async disableElr(): Promise<void> {
    const feature = "eligible.leader.replicas.version";
    await this.until("eligible leader replicas are disabled", async () => {
      const response = await this.#request(NODE_OF.F1, APIS.updateFeatures, 1, {
        timeoutMs: REQUEST_MS,
        validateOnly: false,
        featureUpdates: [
          { feature, maxVersionLevel: 0, allowDowngrade: false, upgradeType: SAFE_DOWNGRADE },
        ],
      });
      return response?.errorCode === 0;
    });
  }

  async createTopics(topics: readonly CellTopic[]): Promise<void> {
    // List F2 before F1, so that an unclean election picks the most outdated replica.
    const assignments = [{ partitionIndex: 0, brokerIds: [NODE_OF.L, NODE_OF.F2, NODE_OF.F1] }];
    for (const { name } of topics) this.#histories.set(name, []);
    await this.until("the topics are created", async (partitions) => {
      if (partitions.filter(({ leader }) => leader === NODE_OF.L).length === topics.length)
        return true;
      await this.#request(NODE_OF.F1, APIS.createTopics, 7, {
        timeoutMs: REQUEST_MS,
        validateOnly: false,
        topics: topics.map(({ name, config }) => ({
          name,
          numPartitions: -1,
          replicationFactor: -1,
          assignments,
          configs: Object.entries(topicConfigOf(config, FLUSH_INTERVAL_MS)).map(([key, value]) => ({
            name: key,
            value,
          })),
        })),
      });
      // L must be the leader. On a busy machine it may have been fenced when the topic was created.
      await this.#request(NODE_OF.F1, APIS.electLeaders, 2, {
        electionType: PREFERRED_ELECTION,
        topicPartitions: null,
        timeoutMs: REQUEST_MS,
      });
      return false;
    });
  }

  /** Reads a topic up to its high watermark, and returns the record values by offset. */
  async readLog(topic: string): Promise<ReadonlyMap<number, string>> {
    const values = new Map<number, string>();
    let fetchOffset = 0;
    await this.until(`topic ${topic} has been read`, async () => {
      const leader = this.historyOf(topic).at(-1)?.leader ?? NODE_OF.L;
      const partitions = [{ partition: 0, fetchOffset, partitionMaxBytes: MAX_FETCH_BYTES }];
      const request = {
        maxWaitMs: 0,
        minBytes: 0,
        topics: [{ topic, topicId: ZERO_UUID, partitions }],
        forgottenTopicsData: [],
      };
      const response = await this.#request(leader, APIS.fetch, 4, request);
      const partition = response?.responses[0]?.partitions[0];
      if (partition?.errorCode !== 0) return false;
      for (const batch of batchesIn(partition.records)) {
        for (const { offset, value } of iterateBatchRecords(batch, 0, batchBody(batch, 0).body))
          values.set(offset, String(value));
        fetchOffset = batchNextOffset(batch);
      }
      return fetchOffset >= partition.highWatermark;
    });
    return values;
  }

  /** Requests the metadata from the followers, since L may have been deposed without knowing it. */
  async #pollPartitions(): Promise<readonly PartitionState[]> {
    for (const follower of [NODE_OF.F1, NODE_OF.F2]) {
      const response = await this.#request(follower, APIS.metadata, 7, {
        topics: null,
        includeClusterAuthorizedOperations: false,
        includeTopicAuthorizedOperations: false,
      });
      for (const { name, partitions } of response?.topics ?? [])
        if (name !== null && partitions[0] !== undefined) this.#record(name, partitions[0]);
    }
    return [...this.#histories.values()].flatMap((history) => history.at(-1) ?? []);
  }

  #record(
    topic: string,
    state: { leaderId: number; leaderEpoch: number; isrNodes: readonly number[] },
  ): void {
    const { leaderId, leaderEpoch, isrNodes: isr } = state;
    const history = this.#histories.get(topic);
    const { leaderEpoch: knownEpoch = -1, isr: knownIsr = [] } = history?.at(-1) ?? {};
    if (history === undefined || leaderEpoch < knownEpoch) return;
    if (leaderEpoch === knownEpoch && isr.join() === knownIsr.join()) return;
    const leader = leaderId < 0 ? null : leaderId;
    const isLeaderRunning = leader !== null && this.#isRunning(leader);
    history.push({ ms: clock.nowMs(), leader, leaderEpoch, isr, isLeaderRunning });
    this.#logEvent(`${topic}: epoch ${leaderEpoch}, leader ${leaderId}, ISR ${isr.join()}`);
  }

  #isRunning(nodeId: number): boolean {
    return ["starting", "running"].includes(this.kit.node(nodeId).state);
  }

  /** Sends one request on a new connection. Returns null if the node is down or does not respond. */
  async #request<Req extends Message, Res extends Message>(
    nodeId: number,
    api: Api<Req, Res>,
    version: number,
    body: Encodable<Req>,
  ): Promise<Infer<Res> | null> {
    if (!this.#isRunning(nodeId)) return null;
    const { hostname: host, port } = new URL(`kafka://${this.kit.node(nodeId).address}`);
    let client: Connection | undefined;
    try {
      client = await Connection.open(
        { host, port: Number(port) },
        { clientId: "lab", timeoutMs: REQUEST_MS },
      );
      return await client.send(api, version, body);
    } catch {
      return null;
    } finally {
      client?.close();
    }
  }
}

/** Returns the replica that a broker hosts. */
export function replicaOf(nodeId: number): Replica {
  const replica = REPLICAS.find((each) => NODE_OF[each] === nodeId);
  return must(replica, "the broker must be one of the three replicas");
}

function* batchesIn(records: Buffer | null): Generator<Buffer> {
  if (records === null) return;
  const end = completeBatchesBytes(records);
  for (let at = 0; at < end; at += batchSizeBytes(records, at))
    yield records.subarray(at, at + batchSizeBytes(records, at));
}
