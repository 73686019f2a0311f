import { APIS } from "../../../src/protocol/apis.ts";
import { type MetadataImage, NO_LEADER } from "../../../src/server/metadata/image.ts";
import { ConnectionLostError, SimClient } from "../../../src/sim/clients/client.ts";
import { checkErrorCode, type ClientWorld, pick } from "../../../src/sim/clients/cluster-client.ts";
import { GroupHistory } from "../clients/group-history.ts";
import { fetchCommitted, type GroupWorld } from "../clients/group-requests.ts";
import { type MemberOptions, SimMember } from "../clients/member.ts";
import { SimGroupAdmin } from "../clients/group-admin.ts";
import type { ClusterWorld } from "../../../src/sim/cluster/world.ts";
import { permanentTopics } from "./planned-topics.ts";

/** The only partition of the offsets topic. */
export const OFFSETS = { topic: "__consumer_offsets", partitionIndex: 0 };
/** The group that the members join. */
const MEMBERS = "group";
/** A group without members, for which only outsiders commit. */
const OUTSIDE = "outside";
/** A group with an idle member, which must keep its offsets while the others expire. */
const KEPT = "kept";
const KEPT_SESSION_MS = 10_000;
/** Covers the retention check interval, the session of a vanished member, and a few event loop stalls. */
const EXPIRY_SLACK_MS = 15_000;
const RETRY_MS = 20;

/** The consumer groups of a run. */
export interface GroupPlan {
  readonly memberCount: number;
  /** How many of the members have a group.instance.id. */
  readonly staticCount: number;
  /** Clients that commit, delete and list offsets without joining a group. */
  readonly outsiderCount: number;
  /** The longest pause of a member between two actions. */
  readonly pauseMs: number;
  readonly sessionTimeoutMs: number;
  readonly rebalanceTimeoutMs: number;
  /** The brokers' offset retention, if the run is to wait for offsets to expire; else null. */
  readonly expiryMs: number | null;
}

/**
 * Runs the members and outsiders of a run's consumer groups, and checks their committed offsets at the end.
 *
 * `history` must learn of every coordinator change. With several brokers, call `onApplied` and `afterEvent` from the
 * world's observer; `__consumer_offsets` must then have one partition. With one broker, call
 * `history.onStart` before each start.
 */
export class GroupClients {
  readonly history: GroupHistory;
  readonly #world: ClusterWorld;
  readonly #plan: GroupPlan;
  readonly #clients: ClientWorld;
  /** The id of the broker that each client is connected to. */
  readonly #brokers = new WeakMap<SimClient, number>();
  #hasFailed = false;
  #deletionCount = 0;

  constructor(world: ClusterWorld, plan: GroupPlan) {
    this.#world = world;
    this.#plan = plan;
    this.#clients = world.clientWorld("groups");
    this.history = new GroupHistory({
      report: (rule, detail) => world.result.report(rule, detail),
      mayLose: world.plan.mayLose,
      nowMs: () => world.clock.nowMs,
      retentionMs: plan.expiryMs ?? Infinity,
    });
  }

  onApplied(before: MetadataImage, after: MetadataImage): void {
    // A broker that remains the leader keeps its groups across leader epochs.
    const leaderOf = ({ topicsByName, brokers }: MetadataImage): string | undefined => {
      const { leader } = topicsByName.get(OFFSETS.topic)?.partitions[OFFSETS.partitionIndex] ?? {};
      return brokers.get(leader ?? NO_LEADER)?.incarnationId;
    };
    if (leaderOf(before) !== leaderOf(after)) this.history.onFailover();
  }

  /**
   * Call after each event. Counts a failure or recovery of the offsets log as a failover, because
   * the coordinator shard reloads once its log has recovered: in the same leader epoch or, if
   * records were lost, in the next.
   */
  afterEvent(): void {
    if (this.#plan.memberCount === 0) return;
    const leader = this.#world.partitionLeader(OFFSETS);
    const hosted = leader?.process?.replicas?.partition(OFFSETS.topic, OFFSETS.partitionIndex);
    const hasFailed =
      hosted !== undefined && (hosted.log.failure !== null || hosted.hasLostRecords);
    if (hasFailed === this.#hasFailed) return;
    this.#hasFailed = hasFailed;
    this.history.onFailover();
  }

  /** Runs all clients. Each gets its own stop condition from `newIsOver`, and tests it once per action. */
  async run(newIsOver: () => () => boolean): Promise<void> {
    const { memberCount, staticCount, outsiderCount } = this.#plan;
    const outsiders = Array.from({ length: outsiderCount }, (_, index) =>
      this.#outsider(`outsider-${index}`, newIsOver()),
    );
    // Outsiders expect the members' group to exist. A committed offset keeps it alive even when it is empty.
    if (outsiders[0] !== undefined) await outsiders[0].commitFirst(MEMBERS);
    const members = Array.from({ length: memberCount }, (_, index) =>
      this.#member(`member-${index}`, newIsOver(), {
        groupInstanceId: index < staticCount ? `static-${index}` : null,
      }),
    );
    await Promise.all([...outsiders, ...members].map((client) => client.run()));
  }

  /** Commits offsets for a group without members and deletes them, which writes tombstones. */
  async commitAndDelete(): Promise<void> {
    this.#deletionCount += 1;
    const deleter = this.#outsider(`deleter-${this.#deletionCount}`, () => true);
    await this.#retry((client) => deleter.commitAndDelete(client));
  }

  /** Checks that the offsets that `commitAndDelete` deleted have not come back. */
  async checkDeleted(): Promise<void> {
    await this.#fetchOffsets(OUTSIDE, { mayExpire: true });
  }

  /** After the faults: checks that the last acknowledged commits are there (invariant `acked-commit-survives`). */
  async checkCommitted(): Promise<void> {
    const { memberCount, outsiderCount } = this.#plan;
    if (memberCount + outsiderCount > 0) await this.#fetchOffsets(MEMBERS, { mayExpire: false });
    if (outsiderCount > 0) await this.#fetchOffsets(OUTSIDE, { mayExpire: true });
  }

  /**
   * Waits out the offset retention and checks, before and after `crash`, that empty groups have expired and
   * a group with a member has not (invariant `offsets-expire-when-empty`).
   */
  async checkExpiry(crash: () => Promise<void>): Promise<void> {
    const { expiryMs, sessionTimeoutMs } = this.#plan;
    if (expiryMs === null) return;
    let isOver = false;
    await this.#outsider("keeper", () => isOver).commitFirst(KEPT);
    const options = { groupId: KEPT, isPassive: true, sessionTimeoutMs: KEPT_SESSION_MS };
    const kept = this.#member("kept-member", () => isOver, options).run();
    await this.#world.sleep(expiryMs + 2 * sessionTimeoutMs + EXPIRY_SLACK_MS);
    await this.#expectExpired();
    await crash();
    await this.#expectExpired();
    await this.#fetchOffsets(KEPT, { mayExpire: false });
    isOver = true;
    await kept;
  }

  async #expectExpired(): Promise<void> {
    const { result } = this.#world;
    for (const groupId of [MEMBERS, OUTSIDE]) {
      const offsets = await this.#fetchOffsets(groupId, { mayExpire: true });
      result.check(
        "offsets-expire-when-empty",
        offsets.every((offset) => offset < 0),
        () => `Group ${groupId} still has the offsets ${offsets.join()} after their retention`,
      );
    }
    const listed = await this.#retry(async (client) => {
      const body = { statesFilter: [], typesFilter: [] };
      const response = await client.request(
        APIS.listGroups,
        client.version(APIS.listGroups, 5),
        body,
      );
      return response.errorCode === 0 ? response.groups.map(({ groupId }) => groupId).join() : null;
    });
    result.check(
      "offsets-expire-when-empty",
      listed === KEPT,
      () => `ListGroups returns [${listed}], expected [${KEPT}]`,
    );
  }

  /** Returns the group's offset for every partition (-1: none). `history` checks each of them. */
  async #fetchOffsets(
    groupId: string,
    { mayExpire }: { readonly mayExpire: boolean },
  ): Promise<number[]> {
    const world = this.#groupWorld(this.#clients);
    const offsets: number[] = [];
    for (const topic of world.topics) {
      const found = await this.#retry(async (client) => {
        const result = await fetchCommitted(world, client, { groupId, topic, mayExpire });
        return typeof result === "string" ? null : result;
      });
      offsets.push(...found.values());
    }
    return offsets;
  }

  /** Runs the task on a new connection to the coordinator until it returns something other than null. */
  async #retry<T>(task: (client: SimClient) => Promise<T | null>): Promise<T> {
    for (;;) {
      const client = await this.#connect("check");
      try {
        const result = await task(client);
        if (result !== null) return result;
      } catch (error) {
        if (!(error instanceof ConnectionLostError)) throw error;
      } finally {
        client.close();
      }
      await this.#world.sleep(RETRY_MS);
    }
  }

  #outsider(name: string, isOver: () => boolean): SimGroupAdmin {
    const world = { ...this.#groupWorld(this.#world.clientWorld(name)), isOver };
    return new SimGroupAdmin(world, { name, groupId: OUTSIDE, otherGroupId: MEMBERS });
  }

  #member(name: string, isOver: () => boolean, overrides: Partial<MemberOptions>): SimMember {
    const { pauseMs, sessionTimeoutMs, rebalanceTimeoutMs, outsiderCount } = this.#plan;
    return new SimMember(
      {
        ...this.#groupWorld(this.#world.clientWorld(name)),
        isOver,
        runOf: (client) => (this.#isCoordinator(client) ? this.history.run : -1),
      },
      {
        name,
        groupId: MEMBERS,
        groupInstanceId: null,
        isPassive: false,
        pauseMs,
        sessionTimeoutMs,
        rebalanceTimeoutMs,
        trustsCommittedOffsets: outsiderCount === 0,
        ...overrides,
      },
    );
  }

  #groupWorld(clients: ClientWorld): GroupWorld {
    const { plan, reference } = this.#world;
    const topics = permanentTopics(plan).flatMap(({ name, partitionCount }) => {
      const topic = reference.image.topicsByName.get(name);
      return topic === undefined ? [] : [{ name, partitionCount, topicId: topic.topicId }];
    });
    return {
      ...clients,
      groups: this.history,
      topics,
      connect: (clientId) => this.#connect(clientId),
    };
  }

  #isCoordinator(client: SimClient | null): boolean {
    if (this.#world.brokers.length === 1) return true;
    return client !== null && this.#brokers.get(client) === this.#world.partition(OFFSETS)?.leader;
  }

  /**
   * Connects to the group coordinator, found through a random broker. Retries until it succeeds.
   */
  async #connect(clientId: string): Promise<SimClient> {
    const { net, random, bootstrapPorts, sleep, config } = this.#clients;
    for (;;) {
      try {
        const bootstrap = await SimClient.connect(net, pick(random, bootstrapPorts), clientId);
        const body = { key: MEMBERS, coordinatorKeys: [] };
        const version = bootstrap.version(APIS.findCoordinator, 3);
        const found = await bootstrap.request(APIS.findCoordinator, version, body);
        bootstrap.close();
        checkErrorCode(this.#clients, APIS.findCoordinator, found.errorCode);
        if (found.errorCode === 0) {
          const client = await SimClient.connect(net, found.port, clientId);
          this.#brokers.set(client, found.nodeId);
          return client;
        }
      } catch (error) {
        if (!(error instanceof ConnectionLostError)) throw error;
      }
      await sleep(config.retryBackoffMs);
    }
  }
}
