import { type Random, randomBelow } from "../../../src/base/random.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import { codecFor } from "../../../src/protocol/codec/codec.ts";
import { errorName } from "../../../src/protocol/errors/kafka-error.ts";
import type { JoinGroupResponse } from "../../../src/protocol/messages/11-join-group.ts";
import { consumerProtocolSubscription } from "../../../src/protocol/messages/internal/consumer-protocol.ts";
import { ConnectionLostError, type SimClient } from "../../../src/sim/clients/client.ts";
import { ClusterClient, type ResolvedTopic } from "../../../src/sim/clients/cluster-client.ts";
import { checkInRange, pollOnce } from "../../../src/sim/clients/consumer.ts";
import { ownerOf, type MemberRequest } from "./group-history.ts";
import {
  commitOnce,
  COORDINATOR_RETRY_ERRORS,
  fetchCommitted,
  findCoordinator,
  type GroupWorld,
} from "./group-requests.ts";

export interface MemberOptions {
  readonly groupId: string;
  readonly name: string;
  /** The group.instance.id, of the form `static-N`, or null for a dynamic member. */
  readonly groupInstanceId: string | null;
  readonly sessionTimeoutMs: number;
  readonly rebalanceTimeoutMs: number;
  /** Whether the member only sends heartbeats after it has joined, and never misbehaves. */
  readonly isPassive: boolean;
  /** Max pause between two actions, in milliseconds. */
  readonly pauseMs: number;
  /** Whether only members commit for the group, so that a committed offset is never out of range. */
  readonly trustsCommittedOffsets: boolean;
}

export interface MemberWorld extends GroupWorld {
  isOver(): boolean;
  /** Returns the coordinator run that this connection leads to (see GroupHistory). */
  runOf(client: SimClient | null): number;
}

interface Position {
  readonly topic: ResolvedTopic;
  readonly partitionIndex: number;
  readonly key: string;
  /** The next offset to fetch, or null until the committed offset has been fetched. */
  offset: number | null;
}

interface Membership {
  /** Distinguishes this membership from the member's earlier ones. */
  readonly serial: number;
  readonly generationId: number;
  readonly positions: readonly Position[];
}

/**
 * A consumer group member that uses the classic protocol. It joins, reads its partitions from the
 * committed offsets, and commits. At random it also misses heartbeats, restarts, leaves, and sends
 * requests for an old generation.
 */
export class SimMember {
  readonly #world: MemberWorld;
  readonly #options: MemberOptions;
  /** Fetches from partition leaders; `#client` is the connection to the group coordinator. */
  readonly #fetcher: ClusterClient;
  #client: SimClient | null = null;
  #hasCoordinator = false;
  #memberId = "";
  #membership: Membership | null = null;
  /** The member id and generation of the previous membership, used to send stale requests. */
  #former: MemberRequest | null = null;
  #serial = 0;

  constructor(world: MemberWorld, options: MemberOptions) {
    this.#world = world;
    this.#options = options;
    this.#fetcher = new ClusterClient(world, options.name);
  }

  /** Runs until the workload ends, then either leaves the group or just disconnects. */
  async run(): Promise<void> {
    while (!this.#world.isOver()) await this.#tryOnce(() => this.#step());
    if (randomBelow(this.#world.random, 2) === 0) await this.#tryOnce(() => this.#leave());
    this.#client?.close();
  }

  async #tryOnce(action: () => Promise<void>): Promise<void> {
    try {
      await action();
    } catch (error) {
      if (!(error instanceof ConnectionLostError)) throw error;
      await this.#pause(50);
    }
  }

  async #step(): Promise<void> {
    const client = await this.#connected();
    if (!this.#hasCoordinator) {
      this.#hasCoordinator = await findCoordinator(this.#world, client, this.#groupId);
      if (!this.#hasCoordinator) await this.#pause(20);
    } else if (this.#membership === null) {
      await this.#join(client);
    } else if (this.#options.isPassive) {
      await this.#heartbeat(client, this.#membership.generationId);
      await this.#pause(this.#options.sessionTimeoutMs / 2);
    } else {
      await this.#act(client, this.#membership);
      if (this.#options.pauseMs > 0) await this.#pause(this.#options.pauseMs);
    }
  }

  async #act(client: SimClient, membership: Membership): Promise<void> {
    const { random } = this.#world;
    const draw = randomBelow(random, 24);
    if (draw < 14) await this.#readAndCommit(client, membership);
    else if (draw < 17) await this.#heartbeat(client, membership.generationId);
    else if (draw < 18) await this.#sendStaleRequest(client);
    else if (draw < 19) await this.#pause(2 * this.#options.sessionTimeoutMs);
    else if (draw < 20) await this.#leave();
    else if (draw < 21) this.#restart();
    else if (draw < 22) this.#rejoin();
    else await this.#pause(30);
  }

  get #groupId(): string {
    return this.#options.groupId;
  }

  get #random(): Random {
    return this.#world.random;
  }

  async #connected(): Promise<SimClient> {
    if (this.#client?.isOpen !== true) {
      this.#client = await this.#world.connect(this.#options.name);
      this.#hasCoordinator = false;
    }
    return this.#client;
  }

  #pause(ms: number): Promise<void> {
    return this.#world.sleep(1 + randomBelow(this.#random, Math.ceil(ms)));
  }

  #requestContext(generationId: number): MemberRequest {
    const { groups } = this.#world;
    const sentAt = groups.tick();
    return {
      groupId: this.#groupId,
      memberId: this.#memberId,
      generationId,
      sentAt,
      run: this.#world.runOf(this.#client),
    };
  }

  async #join(client: SimClient): Promise<void> {
    const { groupInstanceId, sessionTimeoutMs, rebalanceTimeoutMs } = this.#options;
    const minVersion = groupInstanceId === null ? 0 : 5;
    const version = client.version(
      APIS.joinGroup,
      minVersion + randomBelow(this.#random, 10 - minVersion),
    );
    const context = this.#requestContext(-1);
    const response = await client.request(APIS.joinGroup, version, {
      groupId: this.#groupId,
      sessionTimeoutMs,
      rebalanceTimeoutMs: version < 1 ? -1 : rebalanceTimeoutMs,
      memberId: this.#memberId,
      groupInstanceId,
      protocolType: "consumer",
      protocols: [{ name: "range", metadata: this.#subscription() }],
    });
    const error = errorName(response.errorCode);
    if (error === "NONE") {
      const { generationId, memberId } = response;
      const isNewInstance = groupInstanceId !== null && this.#memberId === "";
      this.#memberId = memberId;
      const joined = { ...context, memberId, generationId };
      this.#world.groups.onJoined(joined, response.leader, isNewInstance);
      await this.#sync(client, joined, response);
    } else if (error === "MEMBER_ID_REQUIRED") {
      this.#memberId = response.memberId;
    } else {
      await this.#onError(error, "JoinGroup");
    }
  }

  #subscription(): Buffer {
    const topics = this.#world.topics.map(({ name }) => name);
    const body = codecFor(consumerProtocolSubscription, 0).encode({ topics, userData: null });
    return Buffer.concat([Buffer.from([0, 0]), body]);
  }

  async #sync(
    client: SimClient,
    joined: MemberRequest,
    response: JoinGroupResponse,
  ): Promise<void> {
    const { groupInstanceId } = this.#options;
    const minVersion = groupInstanceId === null ? 0 : 3;
    const version = client.version(
      APIS.syncGroup,
      minVersion + randomBelow(this.#random, 6 - minVersion),
    );
    const context = { ...joined, ...this.#requestContext(joined.generationId) };
    const leads = response.leader === joined.memberId && !response.skipAssignment;
    const synced = await client.request(APIS.syncGroup, version, {
      groupId: this.#groupId,
      generationId: joined.generationId,
      memberId: joined.memberId,
      groupInstanceId,
      protocolType: version < 5 ? null : "consumer",
      protocolName: version < 5 ? null : "range",
      assignments: leads ? this.#assign(response.members) : [],
    });
    const error = errorName(synced.errorCode);
    if (error !== "NONE") {
      await this.#onError(error, "SyncGroup");
      return;
    }
    const text = synced.assignment.toString();
    this.#world.groups.onSynced(context, text);
    const assignedKeys = new Set(text.split(" ")[2]?.split(",") ?? []);
    const positions = this.#allPartitions().filter(({ key }) => assignedKeys.has(key));
    this.#serial += 1;
    this.#membership = { serial: this.#serial, generationId: joined.generationId, positions };
  }

  /**
   * Computes the leader's round-robin assignment. Each one is text: a unique id of this
   * computation, the member, and its partitions.
   */
  #assign(members: JoinGroupResponse["members"]) {
    this.#serial += 1;
    const author = `${this.#options.name}:${this.#serial}`;
    return members.map(({ memberId }, index) => {
      const keys = this.#allPartitions()
        .filter((_, position) => position % members.length === index)
        .map(({ key }) => key);
      const text = `${author} ${ownerOf(memberId)} ${keys.join(",")}`;
      return { memberId, assignment: Buffer.from(text) };
    });
  }

  #allPartitions(): Position[] {
    return this.#world.topics.flatMap((topic) =>
      Array.from({ length: topic.partitionCount }, (_, partitionIndex) => ({
        topic,
        partitionIndex,
        offset: null,
        key: `${topic.name}-${partitionIndex}`,
      })),
    );
  }

  async #readAndCommit(client: SimClient, membership: Membership): Promise<void> {
    const { random } = this.#world;
    const at = membership.positions[randomBelow(random, membership.positions.length)];
    if (at === undefined) return this.#heartbeat(client, membership.generationId);
    if (at.offset === null) return this.#findPosition(client, at);
    const { partitionIndex, key, offset } = at;
    const process = `${this.#options.name}/${membership.serial}`;
    const fetched = await pollOnce(this.#world, this.#fetcher, {
      process,
      position: { topic: at.topic.name, partitionIndex, key, offset },
      maxWaitMs: randomBelow(random, 20),
    });
    if (this.#options.trustsCommittedOffsets) {
      checkInRange(
        this.#world,
        fetched.error,
        () => `${process} got OFFSET_OUT_OF_RANGE for ${key} at offset ${offset}`,
      );
    }
    if (fetched.error === "OFFSET_OUT_OF_RANGE") at.offset = 0;
    if (fetched.error !== "NONE") return;
    at.offset = fetched.nextOffset;
    this.#serial += 1;
    const error = await commitOnce(this.#world, client, {
      ...this.#requestContext(membership.generationId),
      groupInstanceId: this.#options.groupInstanceId,
      topic: at.topic,
      offsets: new Map([[at.partitionIndex, at.offset]]),
      id: `${this.#options.name}:${this.#serial}`,
    });
    if (error !== "NONE") await this.#onError(error, "OffsetCommit");
  }

  async #findPosition(client: SimClient, at: Position): Promise<void> {
    const query = { groupId: this.#groupId, topic: at.topic, mayExpire: false };
    const found = await fetchCommitted(this.#world, client, query);
    if (typeof found === "string") await this.#pause(20);
    else at.offset = Math.max(found.get(at.partitionIndex) ?? 0, 0);
  }

  async #heartbeat(client: SimClient, generationId: number): Promise<void> {
    const { groupInstanceId } = this.#options;
    const minVersion = groupInstanceId === null ? 0 : 3;
    const version = client.version(
      APIS.heartbeat,
      minVersion + randomBelow(this.#random, 5 - minVersion),
    );
    const context = this.#requestContext(generationId);
    const { memberId } = context;
    const request = { groupId: this.#groupId, generationId, memberId, groupInstanceId };
    const response = await client.request(APIS.heartbeat, version, request);
    const error = errorName(response.errorCode);
    if (error === "NONE") this.#world.groups.onAccepted(context, "heartbeat");
    else await this.#onError(error, "Heartbeat");
  }

  /**
   * Sends a commit or heartbeat for the previous membership, as a client does after a long pause.
   * The history checks that stale requests are rejected.
   */
  async #sendStaleRequest(client: SimClient): Promise<void> {
    const { random, groups, topics } = this.#world;
    const former = this.#former;
    const topic = topics[randomBelow(random, topics.length)];
    if (former === null || topic === undefined) return;
    const groupInstanceId = this.#options.groupInstanceId;
    const context = { ...former, sentAt: groups.tick(), run: this.#world.runOf(client) };
    if (randomBelow(random, 2) === 0) {
      const { groupId, generationId, memberId } = context;
      const request = { groupId, generationId, memberId, groupInstanceId };
      const response = await client.request(
        APIS.heartbeat,
        client.version(APIS.heartbeat, 4),
        request,
      );
      if (errorName(response.errorCode) === "NONE") groups.onAccepted(context, "heartbeat");
      return;
    }
    this.#serial += 1;
    const id = `${this.#options.name}:${this.#serial}`;
    const offsets = new Map([[randomBelow(random, topic.partitionCount), 0]]);
    await commitOnce(this.#world, client, { ...context, groupInstanceId, topic, offsets, id });
  }

  async #leave(): Promise<void> {
    if (this.#memberId === "") return;
    const client = await this.#connected();
    const { groupInstanceId } = this.#options;
    const isByInstance = groupInstanceId !== null && randomBelow(this.#random, 2) === 0;
    const minVersion = isByInstance ? 3 : 0;
    const version = client.version(
      APIS.leaveGroup,
      minVersion + randomBelow(this.#random, 6 - minVersion),
    );
    const context = this.#requestContext(-1);
    const memberId = isByInstance ? "" : context.memberId;
    const response = await client.request(APIS.leaveGroup, version, {
      groupId: this.#groupId,
      memberId: version < 3 ? memberId : "",
      members: version < 3 ? [] : [{ memberId, groupInstanceId }],
    });
    const error = errorName(response.members[0]?.errorCode ?? response.errorCode);
    if (error === "NONE") this.#world.groups.onLeft(context);
    else if (COORDINATOR_RETRY_ERRORS.has(error)) return this.#pause(20);
    this.#resetMemberId();
    // Simulate a heartbeat or commit that was still in flight when the member left.
    if (randomBelow(this.#random, 2) === 0) await this.#sendStaleRequest(client);
  }

  /**
   * Simulates a process restart: the member id is lost, and a static member keeps its instance id.
   */
  #restart(): void {
    this.#resetMemberId();
  }

  #resetMemberId(): void {
    this.#rejoin();
    this.#memberId = "";
  }

  #rejoin(): void {
    if (this.#membership !== null)
      this.#former = this.#requestContext(this.#membership.generationId);
    this.#membership = null;
  }

  async #onError(error: string, what: string): Promise<void> {
    switch (error) {
      case "REBALANCE_IN_PROGRESS":
      case "ILLEGAL_GENERATION":
        this.#rejoin();
        break;
      case "UNKNOWN_MEMBER_ID":
      case "FENCED_INSTANCE_ID":
      case "GROUP_ID_NOT_FOUND":
        this.#resetMemberId();
        break;
      default:
        if (!COORDINATOR_RETRY_ERRORS.has(error) && !error.startsWith("UNKNOWN_TOPIC")) {
          this.#world.result.report(
            "unexpected-error",
            `${what} from ${this.#options.name} failed with the unexpected error ${error}`,
          );
        }
        this.#hasCoordinator = false;
        // The coordinator may have moved to another broker.
        if (error === "NOT_COORDINATOR") this.#client?.close();
        await this.#pause(20);
    }
  }
}
