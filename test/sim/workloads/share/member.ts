import { must } from "../../../../src/base/assert.ts";
import { randomBelow } from "../../../../src/base/random.ts";
import { APIS } from "../../../../src/protocol/apis.ts";
import {
  type ClientWorld,
  ClusterClient,
  pick,
} from "../../../../src/sim/clients/cluster-client.ts";
import { RetryingClient } from "../../../../src/sim/clients/retrying-client.ts";
import type { ClusterNode } from "../../../../src/sim/cluster/node.ts";
import type { ShareChecks } from "./checks.ts";
import type { AcknowledgeType } from "./deliveries.ts";
import { GROUP_ID, type SharePlan } from "./plan.ts";
import { type Acknowledgement, type Received, ShareSession } from "./session.ts";

export interface MemberWorld extends ClientWorld {
  readonly plan: SharePlan;
  readonly nodes: readonly ClusterNode[];
  readonly checks: ShareChecks;
  /** Whether the faults have ended. A member then neither stalls nor exits. */
  readonly isCalm: () => boolean;
  readonly isOver: () => boolean;
}

const JOIN_EPOCH = 0;
const LEAVE_EPOCH = -1;
const BACKOFF_MS = 200;
const MAX_LIFETIME_MS = 15_000;
/** Every member releases one record in this many each time, so that it reaches the limit. */
const POISON_ONE_IN = 41;

/** Runs one instance of the application after another, until the run is over. */
export async function runApplication(world: MemberWorld, name: string): Promise<void> {
  const instances: Promise<void>[] = [];
  while (!world.isOver()) {
    const member = new ShareMember(world, `${name}.${instances.length}`);
    instances.push(member.run());
    await member.stopped;
  }
  await Promise.all(instances);
}

/** One share consumer and its application, from the start of the process until it closes or crashes. */
class ShareMember {
  readonly #world: MemberWorld;
  readonly #memberId: string;
  readonly #version: number;
  readonly #coordinator: RetryingClient;
  readonly #metadata: ClusterClient;
  readonly #sessions: ReadonlyMap<number, ShareSession>;
  readonly #stopped: PromiseWithResolvers<void> = Promise.withResolvers();
  #state: "running" | "closing" | "crashed" = "running";
  #epoch = JOIN_EPOCH;
  #assigned: readonly number[] = [];
  #isMetadataStale = true;
  /** Resolves when the assignment, the leaders or the state may have changed. */
  #changed: PromiseWithResolvers<void> = Promise.withResolvers();

  constructor(world: MemberWorld, memberId: string) {
    const { random, plan } = world;
    this.#world = world;
    this.#memberId = memberId;
    this.#version = pick(random, [1, 2, 2]);
    this.#coordinator = new RetryingClient(world, memberId);
    this.#metadata = new ClusterClient(world, memberId);
    const topic = world.committedMetadata().topicsByName.get(plan.topic.name);
    const options = {
      memberId,
      topicId: must(topic, "the topic exists").topicId,
      version: this.#version,
      shareAcquireMode: this.#version === 1 ? 0 : randomBelow(random, 2),
      maxRecords: pick(random, [5, 20, 500, 500]),
      maxBytes: pick(random, [300, 1_000_000, 1_000_000]),
    };
    // With Java's default timeout, the member sees the errors of writes that the broker has given up.
    const requestTimeoutMs = pick(random, [world.config.requestTimeoutMs, 30_000]);
    const config = { ...world.config, requestTimeoutMs };
    const sessionWorld = { ...world, config, onStaleMetadata: () => this.#refreshMetadata() };
    this.#sessions = new Map(
      world.nodes.map((node) => [node.id, new ShareSession(sessionWorld, node, options)]),
    );
  }

  /** Resolves when the member begins to close, or has crashed. */
  get stopped(): Promise<void> {
    return this.#stopped.promise;
  }

  async run(): Promise<void> {
    const { clock, random, isCalm } = this.#world;
    clock.schedule("io", randomBelow(random, MAX_LIFETIME_MS), () => {
      if (!isCalm()) this.#stop(pick(random, ["closing", "crashed"]));
    });
    await Promise.all([
      this.#keepMembership(),
      this.#keepMetadata(),
      ...[...this.#sessions].map(([brokerId, session]) => this.#consume(brokerId, session)),
    ]);
    if (this.#state === "closing") await this.#heartbeat(LEAVE_EPOCH, false);
    this.#metadata.close();
    await this.#coordinator.close();
  }

  get #isRunning(): boolean {
    return this.#state === "running";
  }

  #stop(state: "closing" | "crashed"): void {
    if (!this.#isRunning) return;
    const { result, checks, isOver } = this.#world;
    this.#state = state;
    result.logEvent(`${this.#memberId} ${state === "closing" ? "closes" : "crashes"}`);
    if (!isOver()) checks.coverage[state === "closing" ? "member closed" : "member crashed"] += 1;
    if (state === "crashed") for (const session of this.#sessions.values()) session.disconnect();
    this.#notify();
    this.#stopped.resolve();
  }

  #notify(): void {
    this.#changed.resolve();
    this.#changed = Promise.withResolvers();
  }

  /** Sends heartbeats. Like the Java client, it repeats the subscription only after a failure. */
  async #keepMembership(): Promise<void> {
    const { checks, sleep, isOver } = this.#world;
    let isKnown = false;
    while (this.#isRunning && !isOver()) {
      const outcome = await this.#heartbeat(this.#epoch, !isKnown);
      isKnown = outcome?.error === "NONE";
      if (outcome?.error === "NONE") {
        const { memberEpoch, assignment } = outcome.response;
        this.#epoch = memberEpoch;
        if (assignment !== null)
          this.#assign(assignment.topicPartitions.flatMap(({ partitions }) => partitions));
      } else if (outcome !== null) {
        checks.coverage["member fenced"] += 1;
        this.#epoch = JOIN_EPOCH;
        this.#assign([]);
      }
      await sleep(outcome?.error === "NONE" ? outcome.response.heartbeatIntervalMs : BACKOFF_MS);
    }
    this.#stop("closing");
  }

  #heartbeat(memberEpoch: number, sendsSubscription: boolean) {
    const { plan } = this.#world;
    return this.#coordinator.attempt({
      to: { kind: "group", key: GROUP_ID },
      api: APIS.shareGroupHeartbeat,
      version: 1,
      body: {
        groupId: GROUP_ID,
        memberId: this.#memberId,
        memberEpoch,
        subscribedTopicNames: sendsSubscription ? [plan.topic.name] : null,
      },
      errorOf: ({ errorCode }) => errorCode,
      expectedErrors: [
        "UNKNOWN_MEMBER_ID",
        "FENCED_MEMBER_EPOCH",
        // The member may leave before it has joined, and a power loss can undo the group's creation.
        ...(memberEpoch === LEAVE_EPOCH || this.#world.checks.isWaived
          ? (["GROUP_ID_NOT_FOUND"] as const)
          : []),
      ],
    });
  }

  #assign(partitions: readonly number[]): void {
    this.#assigned = partitions;
    this.#notify();
  }

  #refreshMetadata(): void {
    this.#isMetadataStale = true;
    this.#notify();
  }

  /** Refreshes the leaders only after an error, so the member stays with a deposed leader that sends none. */
  async #keepMetadata(): Promise<void> {
    const { plan, sleep } = this.#world;
    const { name, partitionCount } = plan.topic;
    while (this.#isRunning) {
      if (!this.#isMetadataStale) {
        await this.#changed.promise;
        continue;
      }
      await this.#metadata.refresh([name]);
      const leaders = Array.from({ length: partitionCount }, (_, index) => this.#leaderOf(index));
      this.#isMetadataStale = leaders.includes(undefined);
      this.#notify();
      await sleep(BACKOFF_MS);
    }
  }

  #leaderOf(partitionIndex: number): number | undefined {
    return this.#metadata.leaderOf(this.#world.plan.topic.name, partitionIndex)?.leaderId;
  }

  /** Fetches and processes the records of the partitions that one broker leads. */
  async #consume(brokerId: number, session: ShareSession): Promise<void> {
    const { random, sleep } = this.#world;
    const wanted = () => this.#assigned.filter((index) => this.#leaderOf(index) === brokerId);
    let pending: Acknowledgement[] = [];
    while (this.#isRunning) {
      if (wanted().length + pending.length + session.partitions.length === 0) {
        await this.#changed.promise;
        continue;
      }
      const received = await session.fetch(wanted(), pending);
      pending = [];
      if (received === null) await sleep(BACKOFF_MS);
      if (received === null || received.length === 0) continue;
      pending = await this.#process(received, session);
      if (this.#state === "closing" || pending.length === 0 || randomBelow(random, 2) === 0)
        continue;
      await session.acknowledge(pending);
      pending = [];
    }
    // The application may close without acknowledging its last records.
    await session.acknowledge(randomBelow(random, 2) === 0 ? pending : [], true);
    session.disconnect();
  }

  /** Works on the records, and returns the acknowledgements that remain to be sent. */
  async #process(received: readonly Received[], session: ShareSession): Promise<Acknowledgement[]> {
    const { random, sleep, plan, isCalm } = this.#world;
    const { lockMs } = plan.group;
    this.#count(received);
    const failsOneIn = pick(random, [2, 20, Infinity, Infinity]);
    let decided = received.map((record) => ({ ...record, type: this.#decide(record, failsOneIn) }));
    const chance = isCalm() ? Infinity : randomBelow(random, 24);
    await sleep(randomBelow(random, isCalm() ? 5 : pick(random, [2, 50, 400])));
    if (chance === 0) return [];
    if (chance === 1) await sleep(lockMs + randomBelow(random, 300) - 150);
    if (chance === 2) this.#stop(pick(random, ["closing", "crashed"]));
    if (chance >= 3 && chance < 6 && this.#version >= 2) {
      // The first record is always slow, so that a ShareFetch only renews and acquires nothing.
      const slow = decided.filter((_, index) => index === 0 || randomBelow(random, 3) > 0);
      const renewals = decided.map((each): Acknowledgement =>
        slow.includes(each) ? { ...each, type: "renew" } : each,
      );
      await sleep(lockMs / 2);
      if (randomBelow(random, 2) === 0) await session.acknowledge(renewals);
      else if (session.partitions.length > 0) await session.fetch(session.partitions, renewals);
      await sleep((3 * lockMs) / 4);
      decided = slow;
    }
    return decided;
  }

  #decide({ offset, digest }: Received, failsOneIn: number): AcknowledgeType {
    const { random } = this.#world;
    if (digest === null) return "gap";
    if (offset % POISON_ONE_IN === POISON_ONE_IN - 1) return "release";
    if (failsOneIn === Infinity || randomBelow(random, failsOneIn) > 0) return "accept";
    return pick(random, ["release", "release", "reject"]);
  }

  #count(received: readonly Received[]): void {
    const { checks, plan } = this.#world;
    const counts = received.map(({ deliveryCount }) => deliveryCount);
    checks.coverage["record delivered"] += counts.length;
    checks.coverage["record delivered again"] += counts.filter((count) => count > 1).length;
    if (counts.includes(plan.group.deliveryLimit)) checks.coverage["last attempt"] += 1;
  }
}
