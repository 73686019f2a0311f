import { randomBelow } from "../../../../src/base/random.ts";
import { APIS } from "../../../../src/protocol/apis.ts";
import type { ErrorName } from "../../../../src/protocol/errors/kafka-error.ts";
import { pick, type TopicPartition } from "../../../../src/sim/clients/cluster-client.ts";
import { offsetCommitOf } from "../../clients/group-requests.ts";
import { RetryingClient, unlessFailed } from "../../../../src/sim/clients/retrying-client.ts";
import {
  type GroupMembership,
  TransactionalProducer,
} from "../../../../src/sim/clients/transactional-producer.ts";
import { type Membership, type MemberWorld, TO_COORDINATOR } from "./membership.ts";
import type { Owner } from "./ownership.ts";
import { parseKey, type PartitionKey, topicNameOf } from "./partitions.ts";
import { GROUP_ID, MEMBER_TIMEOUT_MS, RECREATED_TOPIC } from "./plan.ts";

/** A consumer's view of its membership after one of its polls. */
interface View extends Pick<Owner, "protocol" | "partitions"> {
  readonly member: GroupMembership;
}

interface OwnedPartition extends TopicPartition {
  readonly key: PartitionKey;
}

const MAX_PAUSE_MS = 800;
/** How many polls a zombie's view may be behind. */
const MAX_VIEW_COUNT = 12;
const REJECTIONS: readonly ErrorName[] = [
  "STALE_MEMBER_EPOCH",
  "ILLEGAL_GENERATION",
  "UNKNOWN_MEMBER_ID",
  "FENCED_INSTANCE_ID",
  "REBALANCE_IN_PROGRESS",
  "GROUP_ID_NOT_FOUND",
];

/**
 * Commits and fetches the offsets of an application's partitions, concurrently with its heartbeats.
 * Half of the time it acts as a zombie, on an earlier member id, epoch and assignment.
 */
export class Committer {
  readonly #world: MemberWorld;
  readonly #client: RetryingClient;
  readonly #producer: TransactionalProducer;
  /** Newest first. */
  #views: readonly View[] = [];

  constructor(world: MemberWorld, name: string) {
    this.#world = world;
    this.#client = new RetryingClient(world, name);
    this.#producer = new TransactionalProducer(world, {
      transactionalId: name,
      protocol: pick(world.random, ["classic", "v2"]),
      timeoutMs: MEMBER_TIMEOUT_MS,
      strayOneIn: null,
      fencesStrays: true,
    });
  }

  onPolled({ protocol, partitions, instanceId }: Owner, { memberId, epoch }: Membership): void {
    if (epoch <= 0 || partitions.length === 0) return;
    const member = {
      groupId: GROUP_ID,
      memberId,
      generationIdOrMemberEpoch: epoch,
      groupInstanceId: instanceId,
    };
    this.#views = [{ protocol, partitions, member }, ...this.#views].slice(0, MAX_VIEW_COUNT);
  }

  async run(): Promise<void> {
    const { random, sleep, isCalm } = this.#world;
    while (!isCalm()) {
      await sleep(randomBelow(random, MAX_PAUSE_MS));
      const view = this.#views[pick(random, [0, randomBelow(random, MAX_VIEW_COUNT)])];
      if (view !== undefined) await this.#act(view);
    }
    await Promise.all([this.#client.close(), this.#producer.close()]);
  }

  async #act(view: View): Promise<void> {
    const { random, committedMetadata } = this.#world;
    const key = pick(random, view.partitions);
    const topic = topicNameOf(committedMetadata(), key);
    // The offsets of a deleted topic are deleted too, which the history would take for a loss.
    if (topic === undefined || topic === RECREATED_TOPIC.name) return;
    const partition = { topic, partitionIndex: parseKey(key).partitionIndex, key };
    const draw = randomBelow(random, 8);
    if (draw < 4) await this.#commit(view, partition);
    else if (draw < 5) await unlessFailed(this.#commitInTransaction(view, partition));
    else await this.#fetch(view, partition);
  }

  async #commit(
    { member, protocol }: View,
    { topic, partitionIndex, key }: OwnedPartition,
  ): Promise<void> {
    const { random, groups, log, coverage } = this.#world;
    const id = log.registerCommit(member, protocol, key);
    const write = groups.startWrite(key, id);
    const version = pick(random, protocol === "consumer" ? [9, 10] : [7, 8, 9, 10]);
    const outcome = await this.#client.attempt({
      to: TO_COORDINATOR,
      api: APIS.offsetCommit,
      version,
      body: offsetCommitOf(version, {
        id,
        generationId: member.generationIdOrMemberEpoch,
        topic: { name: topic, topicId: parseKey(key).topicId },
        offsets: new Map([[partitionIndex, 0]]),
        ...member,
      }),
      errorOf: ({ topics }) => topics[0]?.partitions[0]?.errorCode,
      expectedErrors: REJECTIONS,
    });
    if (outcome?.error === "NONE") {
      groups.onAck(write);
    } else if (outcome !== null) {
      groups.onRejection(write);
      coverage["commit rejected"] += 1;
    }
  }

  async #commitInTransaction({ member, protocol }: View, partition: OwnedPartition): Promise<void> {
    const { random, groups, log } = this.#world;
    if (this.#producer.needsInit) await this.#producer.init();
    const transaction = this.#producer.begin();
    const outcome = pick(random, ["commit", "commit", "abort"] as const);
    const id = log.registerCommit(member, protocol, partition.key);
    const write = groups.startWrite(partition.key, id);
    if (outcome === "abort") groups.onRejection(write);
    await this.#producer.commitOffset(member, partition, {
      committedOffset: 0,
      committedMetadata: id,
    });
    await this.#producer.end(transaction, outcome);
    if (outcome === "commit") groups.onAck(write);
  }

  /** Fetches a committed offset, which the history checks (invariant `acked-commit-survives`). */
  async #fetch(
    { member, protocol }: View,
    { topic, partitionIndex, key }: OwnedPartition,
  ): Promise<void> {
    const { groups: history, random } = this.#world;
    const { groupId, memberId, generationIdOrMemberEpoch: memberEpoch } = member;
    const topics = [
      { name: topic, topicId: parseKey(key).topicId, partitionIndexes: [partitionIndex] },
    ];
    const groups = [{ groupId, topics, ...(protocol === "consumer" && { memberId, memberEpoch }) }];
    const startedAt = history.tick();
    const outcome = await this.#client.attempt({
      to: TO_COORDINATOR,
      api: APIS.offsetFetch,
      version: pick(random, [9, 10]),
      body: { groupId: "", topics: [], groups, requireStable: true },
      errorOf: ({ groups: [group] }) =>
        group?.errorCode || group?.topics[0]?.partitions[0]?.errorCode,
      expectedErrors: REJECTIONS,
    });
    if (outcome?.error !== "NONE") return;
    const id = outcome.response.groups[0]?.topics[0]?.partitions[0]?.metadata || null;
    history.onRead(key, id, startedAt, { mayExpire: false });
  }
}
