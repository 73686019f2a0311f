import { must } from "../../../base/assert.ts";
import type { Offload } from "../../../base/offload.ts";
import { type Random, randomBelow } from "../../../base/random.ts";
import { APIS } from "../../../protocol/apis.ts";
import { errorName } from "../../../protocol/errors/kafka-error.ts";
import { History } from "../../clients/history.ts";
import { SimClient, untilAnswered } from "../../clients/client.ts";
import {
  type DurabilitySettings,
  type Fault,
  type FaultKind,
  type Flush,
  type Replica,
  REPLICAS,
  type StartIsr,
} from "../../../lab/matrix/cells.ts";
import type { ClusterNode } from "../../cluster/node.ts";
import { BROKER_IDS, type MatrixCluster } from "./cluster.ts";
import { inject } from "./faults.ts";
import type { AckedRecord, PartitionFacts } from "../../../lab/matrix/check-run.ts";
import { syncedEndOffset } from "./synced-end.ts";
import { readTopic } from "./topic-reader.ts";
import { type Ack, TopicWriter } from "./topic-writer.ts";

export const FLUSH_INTERVAL_MS = 300;
export const LAG_MAX_MS = 800;
export const SESSION_MS = 3_000;
/** R15. */
const LEASE_MS = SESSION_MS - 2_000;
const FORMATION_MS = 20_000;
const HEALING_MS = 90_000;
const DAMAGED_MS = 5_000;
/** So many of each topic are older than the fault. */
const MIN_ACKS = 5;
/** In the moments before the fault, and after it. */
const PACES_MS = { busy: 4, after: 200 };

export interface PlannedTopic {
  readonly name: string;
  readonly settings: DurabilitySettings;
}

export interface ColumnPlan {
  readonly startIsr: StartIsr;
  readonly isElrEnabled: boolean;
  readonly fault: Fault;
  /** Whether the followers' network is slow when the fault comes. */
  readonly isSlow: boolean;
  readonly topics: readonly PlannedTopic[];
}

/** A fault, and what came of it. */
export interface ColumnOutcome {
  readonly faultMs: number;
  readonly partitions: ReadonlyMap<string, PartitionOutcome>;
}

export interface PartitionOutcome extends PartitionFacts {
  readonly sentCount: number;
  /** From the last ack before the fault to the next one. */
  readonly writeGapMs: number;
}

interface StateBefore {
  readonly leaderEpoch: number;
  readonly syncedEndOffsets: Readonly<Record<Replica, number>>;
}

/** One fault that meets many topics at once, each with settings of its own: all in the same state, all being written. */
export class MatrixScenario {
  readonly #cluster: MatrixCluster;
  readonly #plan: ColumnPlan;
  readonly #random: Random;
  readonly #offload: Offload;
  readonly #writers: ReadonlyMap<string, TopicWriter>;
  readonly #history = new History();
  #onAck: (ack: Ack) => void = () => undefined;

  constructor(
    { cluster, random, offload }: { cluster: MatrixCluster; random: Random; offload: Offload },
    plan: ColumnPlan,
  ) {
    this.#cluster = cluster;
    this.#plan = plan;
    this.#random = random;
    this.#offload = offload;
    this.#writers = new Map(
      plan.topics.map(({ name, settings: { acks } }) => [
        name,
        new TopicWriter(
          { cluster, random: random.fork(name), onAck: (ack) => this.#onAck(ack) },
          { name, topic: name, acks },
        ),
      ]),
    );
  }

  async run(): Promise<ColumnOutcome> {
    const { nodes, brokers } = this.#cluster;
    for (const node of nodes) void node.start();
    await this.#until(
      () => brokers.every((each) => this.#isServing(each)),
      FORMATION_MS,
      "all brokers are there",
    );
    if (!this.#plan.isElrEnabled) await this.#disableElr();
    await this.#createTopics();
    const writers = [...this.#writers.values()];
    const written = Promise.all(writers.map((writer) => writer.run()));
    await this.#reachStartState();
    for (const writer of writers) writer.paceMs = PACES_MS.busy;
    await this.#closeToAnAck();
    const { nowMs: faultMs } = this.#cluster.clock;
    const before = this.#stateNow();
    const lasting = inject(
      {
        cluster: this.#cluster,
        random: this.#random.fork("fault"),
        topics: this.#plan.topics.map(({ name }) => name),
      },
      this.#plan.fault,
    );
    for (const writer of writers) writer.paceMs = PACES_MS.after;
    this.#cluster.tell(`${this.#plan.fault.kind}, ${this.#plan.fault.course}`);
    await lasting;
    this.#cluster.rpc.links.mendAll();
    const healedMs = this.#cluster.clock.nowMs;
    // What is damaged for good is as far as a follower comes.
    if (this.#plan.fault.kind === "bit-flip") {
      await this.#cluster.until(() => this.#isWhole(), DAMAGED_MS);
    } else {
      await this.#until(() => this.#isWhole(), HEALING_MS, "all replicas are in sync again");
    }
    for (const writer of writers) writer.stop();
    await written;
    return await this.#outcome(before, faultMs, healedMs);
  }

  #isServing({ id, process }: ClusterNode): boolean {
    return process?.isStarted === true && this.#cluster.image.brokers.get(id)?.isFenced === false;
  }

  /** F2 is cut off first, then F1, each until no ISR has it; L is written to all the time. */
  async #reachStartState(): Promise<void> {
    const heard = [...this.#writers.values()].filter(({ isHeard }) => isHeard);
    await this.#until(
      () => heard.every(({ acks }) => acks.length >= MIN_ACKS),
      FORMATION_MS,
      "acks for all",
    );
    const [leader, ...followers] = this.#cluster.brokers;
    for (const follower of followers.reverse().slice(0, 3 - this.#plan.startIsr)) {
      this.#cluster.rpc.links.partition([[leader.machine], [follower.machine]]);
      await this.#until(
        () => this.#partitions().every(({ isr }) => !isr.includes(follower.id)),
        FORMATION_MS,
        `node ${follower.id} is in no ISR`,
      );
      await this.#cluster.sleep(100 + randomBelow(this.#random, 200));
    }
    // What L has is not at once on the others; in every other run they take over before it arrives.
    const lagMs = this.#plan.isSlow ? 250 : 20 + randomBelow(this.#random, 20);
    for (const { machine } of followers) {
      this.#cluster.rpc.links.delay(leader.machine, machine, lagMs);
    }
  }

  /** Resolves in the very event in which some client is told that its record is kept. */
  async #closeToAnAck(): Promise<void> {
    let left = 20 + randomBelow(this.#random, 60);
    const acked = new Promise<void>((resolve) => {
      this.#onAck = () => {
        left -= 1;
        if (left === 0) resolve();
      };
    });
    // Where hardly anybody gets an ack any more.
    await Promise.race([acked, this.#cluster.sleep(250)]);
    this.#onAck = () => undefined;
  }

  #stateNow(): ReadonlyMap<string, StateBefore> {
    const { brokers } = this.#cluster;
    return new Map(
      this.#plan.topics.map(({ name }) => {
        const ends = brokers.map(({ disk, options }) =>
          syncedEndOffset(disk.platter, `${options.logDirectory}/${name}-0`),
        );
        const syncedEndOffsets = Object.fromEntries(
          REPLICAS.map((replica, index) => [replica, ends[index] ?? 0]),
        ) as Record<Replica, number>;
        return [
          name,
          { syncedEndOffsets, leaderEpoch: this.#cluster.partitionOf(name)?.leaderEpoch ?? 0 },
        ];
      }),
    );
  }

  async #outcome(
    before: ReadonlyMap<string, StateBefore>,
    faultMs: number,
    healedMs: number,
  ): Promise<ColumnOutcome> {
    const partitions = new Map<string, PartitionOutcome>();
    const { kind } = this.#plan.fault;
    const showsAvailability = SHOWS_AVAILABILITY.has(kind);
    const reader = {
      cluster: this.#cluster,
      random: this.#random,
      offload: this.#offload,
      history: this.#history,
    };
    for (const { name, settings } of this.#plan.topics) {
      const { startIsr, fault } = this.#plan;
      const { syncedEndOffsets, leaderEpoch } = must(before.get(name), "it was looked at");
      const writer = must(this.#writers.get(name), "it was written to");
      const acked = writer.acks.map(ackedRecord);
      const successorId = this.#cluster.nextLeader(name, leaderEpoch);
      partitions.set(name, {
        settings,
        startIsr,
        fault,
        faultMs,
        acked,
        syncedEndOffsets,
        successor: successorId === null ? null : replicaOf(successorId),
        found: await readTopic(reader, name, await this.#writeLast(name)),
        wentOn:
          showsAvailability && settings.acks !== 0
            ? acked.some(({ ackedMs }) => ackedMs > healedMs - LAST_MS && ackedMs <= healedMs)
            : null,
        flushIntervalMs: FLUSH_INTERVAL_MS,
        leaseMs: LEASE_MS,
        sentCount: writer.sentCount,
        writeGapMs: writeGapOf(acked, faultMs, healedMs),
      });
    }
    return { faultMs, partitions };
  }

  #partitions() {
    return this.#plan.topics.flatMap(({ name }) => this.#cluster.partitionOf(name) ?? []);
  }

  #isWhole(): boolean {
    return this.#partitions().every(
      ({ isr, replicas, leader }) => leader !== -1 && isr.length === replicas.length,
    );
  }

  async #until(condition: () => boolean, timeoutMs: number, what: string): Promise<void> {
    if (await this.#cluster.until(condition, timeoutMs)) return;
    const states = this.#plan.topics.map(({ name }) => {
      const { leader, isr, eligibleLeaderReplicas, lastKnownElr } =
        this.#cluster.partitionOf(name) ?? {};
      return `${name} ${JSON.stringify({ leader, isr, eligibleLeaderReplicas, lastKnownElr })}`;
    });
    throw new ScenarioError(`it never came: ${what}; ${states.join("; ")}`);
  }

  async #disableElr(): Promise<void> {
    const feature = "eligible.leader.replicas.version";
    await this.#ask(async (client) => {
      const answer = await client.request(
        APIS.updateFeatures,
        client.version(APIS.updateFeatures, 1),
        {
          featureUpdates: [{ feature, maxVersionLevel: 0, allowDowngrade: false, upgradeType: 2 }],
        },
      );
      return errorName(answer.errorCode) === "NONE" ? true : null;
    });
  }

  async #createTopics(): Promise<void> {
    const [leaderId, first, last] = BROKER_IDS;
    // Where anybody may lead, the stalest does.
    const assignments = [{ partitionIndex: 0, brokerIds: [leaderId, last, first] }];
    await this.#ask(async (client) => {
      const answer = await client.request(APIS.createTopics, client.version(APIS.createTopics, 7), {
        topics: this.#plan.topics.map(({ name, settings }) => ({
          name,
          numPartitions: -1,
          replicationFactor: -1,
          assignments,
          configs: Object.entries(topicSettings(settings)).map(([key, value]) => ({
            name: key,
            value,
          })),
        })),
      });
      const errors = answer.topics.map(({ errorCode }) => errorName(errorCode));
      const isDone = errors.every((error) => error === "NONE" || error === "TOPIC_ALREADY_EXISTS");
      return isDone ? true : null;
    });
    await this.#until(
      () => this.#partitions().length === this.#plan.topics.length,
      FORMATION_MS,
      "all topics",
    );
  }

  #ask(task: (client: SimClient) => Promise<true | null>): Promise<true> {
    const port = must(this.#cluster.brokers[1], "a broker").options.clientPort;
    const connect = (): Promise<SimClient> =>
      SimClient.connect(this.#cluster.net, port, "matrix-admin");
    return untilAnswered({ sleep: (ms) => this.#cluster.sleep(ms), connect }, task);
  }

  /** One more record, so that it is known how far there is something to read. Returns its offset. */
  async #writeLast(name: string): Promise<number> {
    const writer = new TopicWriter(
      { cluster: this.#cluster, random: this.#random, onAck: () => writer.stop() },
      { name: `${name}-last`, topic: name, acks: "all" },
    );
    await writer.run();
    return must(writer.acks[0], "it was acked").offset;
  }

  /** What a reader can see that must not be (S1, S2, S18). */
  get findings(): readonly string[] {
    return this.#history.findings.map(({ rule, detail }) => `${rule}: ${detail}`);
  }
}

/** The run did not come as far as it should. */
export class ScenarioError extends Error {
  override readonly name = "ScenarioError";
}

/** Before the end of a fault that lasts long enough for others to take over. */
const LAST_MS = 1_000;
const SHOWS_AVAILABILITY: ReadonlySet<FaultKind> = new Set([
  "kill-leader",
  "partition-leader",
  "pause-leader",
  "disk-full",
  "fsync-error",
  "slow-disk",
]);

const FLUSH_SETTINGS: Readonly<Record<Flush, Readonly<Record<string, string>>>> = {
  never: {},
  interval: { "flush.ms": String(FLUSH_INTERVAL_MS) },
  every: { "flush.messages": "1" },
};

function topicSettings(settings: DurabilitySettings): Readonly<Record<string, string>> {
  return {
    "min.insync.replicas": String(settings.minInsyncReplicas),
    "unclean.leader.election.enable": String(settings.isUncleanElectionEnabled),
    ...FLUSH_SETTINGS[settings.flush],
  };
}

function ackedRecord({ value, offset, ackedMs, brokerId }: Ack): AckedRecord {
  return { value, offset, ackedMs, ackedBy: replicaOf(brokerId) };
}

function replicaOf(brokerId: number): Replica {
  return must(REPLICAS[BROKER_IDS.findIndex((id) => id === brokerId)], "one of three");
}

function writeGapOf(acked: readonly AckedRecord[], faultMs: number, healedMs: number): number {
  const last = acked.findLast(({ ackedMs }) => ackedMs <= faultMs)?.ackedMs ?? faultMs;
  const next = acked.find(({ ackedMs }) => ackedMs > faultMs)?.ackedMs ?? healedMs;
  return next - last;
}
