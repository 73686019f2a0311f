import { randomBelow } from "../../../base/random.ts";
import { APIS } from "../../../protocol/apis.ts";
import { type MetadataImage, NO_LEADER } from "../../../server/metadata/image.ts";
import type { Rule } from "../../cluster/verdict.ts";
import { GroupHistory } from "../../clients/group-history.ts";
import { COORDINATOR_AWAY, fetchCommitted, type GroupWorld } from "../../clients/group-requests.ts";
import { ConnectionLostError, SimClient, untilAnswered } from "../../clients/client.ts";
import { SimMember } from "../../clients/member.ts";
import type { TopicFacts } from "../../clients/producer.ts";
import { type ClientWorld, ClusterClient, RETRY_BACKOFF_MS } from "./cluster-client.ts";
import type { DataCluster } from "./cluster.ts";
import type { DataHistory } from "./history.ts";
import { fetchFrom } from "./fetch.ts";

const GROUP = "group";
const OFFSETS = { topic: "__consumer_offsets", partitionIndex: 0 };
/** Two or three operations a second of each member. */
const PAUSE_MS = 700;
const SESSION_TIMEOUT_MS = 3_000;
const REBALANCE_TIMEOUT_MS = 2_000;

export interface GroupsOptions {
  readonly memberCount: number;
  readonly isOver: () => boolean;
  /** R-19, as for readers. */
  readonly judgeRange: (isThere: boolean, detail: () => string) => void;
}

/** Members of a group that read and commit, with a coordinator that moves from node to node. */
export class DataGroups {
  readonly #cluster: DataCluster;
  readonly #history: DataHistory;
  readonly #options: GroupsOptions;
  readonly #groups: GroupHistory;
  readonly #clients: ClientWorld;
  #hasFailed = false;
  /** Where a connection leads to. */
  readonly #brokers = new WeakMap<SimClient, number>();

  constructor(cluster: DataCluster, history: DataHistory, options: GroupsOptions) {
    this.#cluster = cluster;
    this.#history = history;
    this.#options = options;
    this.#clients = cluster.clientWorld("groups");
    const { verdict, clock } = cluster.world;
    this.#groups = new GroupHistory({
      report: (rule, detail) => verdict.report(rule as Rule, detail),
      mayLose: cluster.plan.mayLose,
      nowMs: () => clock.nowMs,
      retentionMs: Infinity,
    });
  }

  get counts(): GroupHistory["counts"] {
    return this.#groups.counts;
  }

  onApplied(before: MetadataImage, after: MetadataImage): void {
    // A leader that stays goes on with its groups in the next leader epoch.
    const leaderOf = ({ topicsByName, brokers }: MetadataImage): string | undefined => {
      const { leader } = topicsByName.get(OFFSETS.topic)?.partitions[OFFSETS.partitionIndex] ?? {};
      return brokers.get(leader ?? NO_LEADER)?.incarnationId;
    };
    if (leaderOf(before) !== leaderOf(after)) this.#groups.onFailover();
  }

  /**
   * After each event. A shard begins anew when its log has healed: in the same leader epoch or, when
   * records were lost, in the next.
   */
  look(): void {
    if (this.#options.memberCount === 0) return;
    const leader = this.#cluster.leader(OFFSETS);
    const hosted = leader?.process?.replicas?.partition(OFFSETS.topic, OFFSETS.partitionIndex);
    const hasFailed =
      hosted !== undefined && (hosted.log.failure !== null || hosted.hasLostRecords);
    if (hasFailed === this.#hasFailed) return;
    this.#hasFailed = hasFailed;
    this.#groups.onFailover();
  }

  members(): readonly SimMember[] {
    return Array.from({ length: this.#options.memberCount }, (_, index) => {
      const name = `member-${index}`;
      const world = this.#cluster.clientWorld(name);
      const reader = new ClusterClient(world, name);
      const { isOver } = this.#options;
      return new SimMember(
        {
          ...this.#world(),
          random: world.random,
          isOver,
          fetch: (_client, position, options) => this.#fetch(reader, position, options),
          runOf: (client) => (this.#isCoordinator(client) ? this.#groups.run : -1),
        },
        {
          groupId: GROUP,
          name,
          isCalm: false,
          pauseMs: PAUSE_MS,
          groupInstanceId: index === 0 ? "static-0" : null,
          sessionTimeoutMs: SESSION_TIMEOUT_MS,
          rebalanceTimeoutMs: REBALANCE_TIMEOUT_MS,
        },
      );
    });
  }

  /** G3, when all is well: what was acked last is there. */
  async judge(): Promise<void> {
    const world = this.#world();
    const { random, sleep } = this.#clients;
    for (const topic of world.topics) {
      const query = { groupId: GROUP, topic, mayExpire: false };
      await untilAnswered({ sleep, connect: () => world.connect("judge") }, async (client) => {
        const found = await fetchCommitted(world, client, random, query);
        return typeof found === "string" && COORDINATOR_AWAY.has(found) ? null : found;
      });
    }
  }

  #world(): GroupWorld {
    const { verdict } = this.#cluster.world;
    return {
      history: { report: (rule, detail) => verdict.report(rule as Rule, detail) },
      groups: this.#groups,
      topics: this.#topics(),
      sleep: this.#clients.sleep,
      connect: (clientId) => this.#connect(clientId),
    };
  }

  #topics(): readonly TopicFacts[] {
    const { plan, world } = this.#cluster;
    return plan.topics.flatMap(({ name, partitionCount }) => {
      const topic = world.reference.image.topicsByName.get(name);
      return topic === undefined ? [] : [{ name, partitionCount, topicId: topic.topicId }];
    });
  }

  #isCoordinator(client: SimClient | null): boolean {
    if (client === null) return false;
    return this.#brokers.get(client) === this.#cluster.partition(OFFSETS)?.leader;
  }

  /** To the group's coordinator, by way of any broker. */
  async #connect(clientId: string): Promise<SimClient> {
    const { net, random, bootstrapPorts, sleep } = this.#clients;
    for (;;) {
      try {
        const port = bootstrapPorts[randomBelow(random, bootstrapPorts.length)] ?? 0;
        const guide = await SimClient.connect(net, port, clientId);
        const body = { key: GROUP, coordinatorKeys: [] };
        const version = guide.version(APIS.findCoordinator, 3);
        const found = await guide.request(APIS.findCoordinator, version, body);
        guide.close();
        if (found.errorCode === 0) {
          const client = await SimClient.connect(net, found.port, clientId);
          this.#brokers.set(client, found.nodeId);
          return client;
        }
      } catch (error) {
        if (!(error instanceof ConnectionLostError)) throw error;
      }
      await sleep(RETRY_BACKOFF_MS);
    }
  }

  /** By whoever leads the partition, as the clients do. */
  async #fetch(
    client: ClusterClient,
    at: { readonly topic: TopicFacts; readonly partitionIndex: number; readonly offset: number },
    { maxWaitMs, reader }: { readonly maxWaitMs: number; readonly reader: string },
  ): Promise<{ readonly error: string; readonly nextOffset: number }> {
    const { partitionIndex, offset } = at;
    const { name: topic } = at.topic;
    const leader = client.leaderOf(topic, partitionIndex);
    const nothing = { error: "NOT_LEADER_OR_FOLLOWER", nextOffset: offset };
    if (leader === null) {
      await client.refresh([topic]);
      return nothing;
    }
    const { world } = this.#cluster;
    const startedMs = world.clock.nowMs;
    const key = `${topic}-${partitionIndex}`;
    const positions = [{ topic, partitionIndex, key, offset }];
    const call = { brokerId: leader.leaderId, positions, maxWaitMs };
    const [fetched] = await fetchFrom(world.verdict, client, call).catch((error: unknown) => {
      if (error instanceof ConnectionLostError) return [];
      throw error;
    });
    if (fetched === undefined || fetched.error !== "NONE") await client.refresh([topic]);
    if (fetched === undefined) return nothing;
    const { error, nextOffset, records } = fetched;
    const isThere = error !== "OFFSET_OUT_OF_RANGE";
    this.#options.judgeRange(isThere, () => `${reader} goes on in ${key} at ${offset}`);
    if (records.length > 0) {
      this.#history.add({
        kind: "poll",
        process: reader,
        outcome: "ok",
        isolation: "read_uncommitted",
        startedMs,
        endedMs: world.clock.nowMs,
        steps: [{ kind: "poll", key, records }],
      });
    }
    return { error, nextOffset };
  }
}
