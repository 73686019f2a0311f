import { randomBelow, SeededRandom } from "../../../../src/base/random.ts";
import type { Uuid } from "../../../../src/base/ids.ts";
import {
  decodeMetadataRecord,
  type MetadataRecord,
} from "../../../../src/protocol/metadata-records.ts";
import { alterConfigs } from "../../../../src/server/controller/alter-configs.ts";
import {
  alterPartition,
  type AlterPartitionCommand,
} from "../../../../src/server/controller/alter-partition.ts";
import {
  electBestLog,
  leaderlessPartitions,
  needsBestLogElection,
} from "../../../../src/server/controller/best-log.ts";
import {
  fenceBroker,
  fenceDeadBroker,
  takeDirectoriesOffline,
  unregisterBroker,
} from "../../../../src/server/controller/fencing/operations.ts";
import { brokerHeartbeat } from "../../../../src/server/controller/fencing/heartbeat.ts";
import {
  bootstrapCluster,
  registerIncarnation,
} from "../../../../src/server/controller/broker-registration.ts";
import { BrokerHeartbeatManager } from "../../../../src/server/controller/fencing/heartbeat-manager.ts";
import type { ControllerResult } from "../../../../src/server/controller/core/controller.ts";
import { createTopics } from "../../../../src/server/controller/create-topics.ts";
import { electLeaders } from "../../../../src/server/controller/elect-leaders.ts";
import {
  EMPTY_IMAGE,
  type MetadataImage,
  type PartitionImage,
  topicOverrides,
} from "../../../../src/server/metadata/image.ts";
import {
  balanceLeaders,
  electLeaderlessPartitions,
} from "../../../../src/server/controller/leader-balance.ts";
import { assertInvariants } from "../../../../src/server/controller/core/invariants.ts";
import { deltaBetween } from "../../../../src/server/metadata/image-builder.ts";
import { alterPartitionReassignments } from "../../../../src/server/controller/partition-reassignments.ts";
import { UNRESTRICTED } from "../../../../src/server/security/acl/access.ts";
import { apply, DEFAULTS, registration, topic, uuid } from "./cluster-image.ts";
import { CONFIG_RULES } from "./fake-controller.ts";
import { checkInvariants, type Replication } from "./cluster-invariants.ts";

const { topicConfigs } = DEFAULTS;
const BROKER_IDS = [1, 2, 3, 4];
const TOPIC = "t";
/** Cluster-wide operations, whose records may be split over several batches. */
const SPLIT: ReadonlySet<string> = new Set([
  ...["register", "heartbeat", "expire", "fence dead", "unregister", "failed directory"],
]);

/** The process and disk state of one modelled broker. */
interface Machine {
  directories: [Uuid, ...Uuid[]];
  /** Broker epoch of the running process, or null if the broker is stopped. */
  brokerEpoch: number | null;
  /** The broker epoch in .kafka_cleanshutdown, or null if the file is absent. */
  cleanEpoch: number | null;
}

/** A bug planted in the controller, to check that the model detects it. */
export interface Planted {
  /** Alters the image on which elections run. */
  readonly seen?: (image: MetadataImage) => MetadataImage;
  readonly request?: (
    request: AlterPartitionCommand,
    image: MetadataImage,
  ) => AlterPartitionCommand;
  /** Alters or drops a record before it is written. */
  readonly record?: (entry: MetadataRecord, value: Buffer, before: MetadataImage) => Buffer | null;
}

type Pending = AlterPartitionCommand;

/**
 * A model of a cluster without real logs or network. It sends random commands to the controller's
 * operations, represents each replica by its log length, and checks all invariants after every
 * command. It covers the operations on several partitions, and those that a failover interrupts.
 * Logs that diverge are left to test/model/partition.
 */
export class ClusterModel {
  readonly #random: SeededRandom;
  readonly #planted: Planted;
  readonly #machines = new Map<number, Machine>();
  readonly #replication = new Map<number, Replication>();
  readonly #heartbeatManager = new BrokerHeartbeatManager({ sessionTimeoutMs: 9000 });
  readonly #values: Buffer[] = [];
  #pending: Pending[] = [];
  image: MetadataImage;
  problem: string | null = null;
  /** The number of times each kind of event occurred, so that tests can assert coverage. */
  readonly counts = new Map<string, number>();

  constructor(seed: number, planted: Planted = {}) {
    this.#random = new SeededRandom(`cluster model ${seed}`);
    this.#planted = planted;
    this.image = EMPTY_IMAGE;
    this.#run("bootstrap", bootstrapCluster);
    for (const brokerId of BROKER_IDS) {
      this.#machines.set(brokerId, { directories: [uuid()], brokerEpoch: null, cleanEpoch: null });
      this.#start(brokerId);
      while (this.image.brokers.get(brokerId)?.isFenced === true) this.#heartbeat(brokerId, false);
    }
    const assignments = [
      { partitionIndex: 0, brokerIds: [1, 2, 3] },
      { partitionIndex: 1, brokerIds: [2, 3, 4] },
      { partitionIndex: 2, brokerIds: [3, 4, 1] },
    ];
    const wanted = topic(TOPIC, {
      assignments,
      configs: [{ name: "min.insync.replicas", value: "2" }],
    });
    this.#run("create", (image) =>
      createTopics(
        image,
        { topics: [wanted], topicIds: [uuid()], validateOnly: false },
        DEFAULTS,
        UNRESTRICTED,
      ),
    );
    for (const { partitionIndex } of this.#partitions()) {
      this.#replication.set(partitionIndex, {
        committed: 0,
        lengths: new Map(),
        positions: new Map(),
      });
    }
  }

  /**
   * Runs up to `steps` random steps, stopping at the first violation. Returns the number of steps
   * run.
   */
  run(steps: number): number {
    for (let step = 0; step < steps; step += 1) {
      if (this.problem !== null) return step;
      this.#step();
    }
    return steps;
  }

  /** Returns the image built by replaying every record from the start. */
  replayed(): MetadataImage {
    return apply(EMPTY_IMAGE, this.#values);
  }

  #step(): void {
    const brokerId = this.#pick(BROKER_IDS);
    const machine = this.#machine(brokerId);
    const isUp = machine.brokerEpoch !== null;
    const roll = this.#below(100);
    if (roll < 27) this.#replicate();
    else if (roll < 37) this.#propose();
    else if (roll < 47) this.#deliver();
    else if (roll < 57) this.#heartbeat(brokerId, this.#below(12) === 0);
    else if (roll < 65 && !isUp) this.#start(brokerId);
    else if (roll < 68 && isUp) this.#stop(brokerId, this.#below(2) === 0);
    else if (roll < 74) this.#expire(brokerId);
    else this.#administrate(brokerId, roll);
  }

  #administrate(brokerId: number, roll: number): void {
    if (roll < 78) this.#reassign();
    else if (roll < 82) this.#elect();
    else if (roll < 85) this.#run("balance", (image) => balanceLeaders(image, topicConfigs));
    else if (roll < 88) {
      this.#run("leaderless", (image) =>
        electLeaderlessPartitions(this.#seen(image), topicConfigs),
      );
    } else if (roll < 91) this.#recover();
    else if (roll < 97) this.#configure();
    else if (roll === 97) this.#failDirectory(brokerId);
    else if (roll === 98) this.#wipe(brokerId);
    else if (this.#below(4) === 0) this.#unregister(brokerId);
  }

  /** Leaders append, running followers fetch, and whatever the whole ISR has becomes committed. */
  #replicate(): void {
    for (const partition of this.#partitions()) {
      const { leader, isr, leaderEpoch, replicas } = partition;
      if (!this.#isCurrent(leader)) continue;
      const state = this.#state(partition);
      const { lengths, positions } = state;
      // Fetch positions from another leader epoch do not count (invariant `same-epoch-progress`).
      if (state.leaderEpoch !== leaderEpoch) positions.clear();
      state.leaderEpoch = leaderEpoch;
      const length = (lengths.get(leader) ?? 0) + this.#below(3);
      lengths.set(leader, length);
      for (const id of replicas) {
        if (id !== leader && !this.#isRunning(id)) continue;
        const isFollowing = id === leader || this.#below(4) > 0;
        lengths.set(id, isFollowing ? length : Math.min(lengths.get(id) ?? 0, length));
        if (isFollowing) positions.set(id, length);
      }
      const counted = new Set([...isr, ...this.#pendingIsr(partition)]);
      if (isr.length < Math.min(this.#minInsync(), replicas.length)) continue;
      const safe = Math.min(...[...counted].map((id) => positions.get(id) ?? 0));
      state.committed = Math.max(state.committed, safe);
    }
  }

  /** Returns the members of in-flight ISR proposals, which the high watermark must also cover. */
  #pendingIsr({ partitionIndex, leaderEpoch }: PartitionImage): number[] {
    return this.#pending.flatMap(({ topics }) =>
      topics.flatMap(({ partitions }) =>
        partitions
          .filter(
            (each) => each.partitionIndex === partitionIndex && each.leaderEpoch === leaderEpoch,
          )
          .flatMap(({ newIsrWithEpochs }) => newIsrWithEpochs.map(({ brokerId }) => brokerId)),
      ),
    );
  }

  /** A leader proposes a new ISR, chosen from the replicas that it knows to be caught up. */
  #propose(): void {
    const partition = this.#pick(this.#partitions());
    const { leader, replicas, partitionIndex, leaderEpoch, partitionEpoch } = partition;
    const machine = this.#machines.get(leader);
    const state = this.#state(partition);
    if (!this.#isCurrent(leader) || state.leaderEpoch !== leaderEpoch) return;
    const caughtUp = replicas.filter(
      (id) =>
        id === leader ||
        (this.#isRunning(id) && (state.positions.get(id) ?? -1) >= state.committed),
    );
    const isr = caughtUp.filter((id) => id === leader || this.#below(5) > 0);
    const request = {
      brokerId: leader,
      brokerEpoch: machine?.brokerEpoch ?? -1,
      topics: [
        {
          topicId: this.#topic().topicId,
          partitions: [
            {
              partitionIndex,
              leaderEpoch,
              partitionEpoch,
              leaderRecoveryState: 0,
              newIsr: [],
              newIsrWithEpochs: isr.map((id) => ({
                brokerId: id,
                brokerEpoch: this.#machine(id).brokerEpoch ?? -1,
              })),
            },
          ],
        },
      ],
    };
    this.#pending.push(request);
  }

  /** Delivers a random pending AlterPartition request, which may be stale by now. */
  #deliver(): void {
    const request = this.#pending.splice(this.#below(Math.max(1, this.#pending.length)), 1)[0];
    if (request === undefined) return;
    // The sender has restarted, and its request is lost with it.
    if (this.image.brokers.get(request.brokerId)?.brokerEpoch !== request.brokerEpoch) return;
    const sent = this.#planted.request?.(request, this.image) ?? request;
    const before = this.image;
    const response = this.#run("alterPartition", (image) =>
      alterPartition(image, sent, topicConfigs),
    );
    const isAccepted = response?.[0]?.partitions[0]?.errorCode === 0;
    if (isAccepted) this.#checkAccepted(request, before);
  }

  /**
   * Checks that an accepted AlterPartition carried the current partition epoch and broker epochs.
   */
  #checkAccepted(request: AlterPartitionCommand, before: MetadataImage): void {
    this.#count("accepted");
    const [wanted] = request.topics[0]!.partitions;
    const partition = before.topicsByName.get(TOPIC)!.partitions[wanted!.partitionIndex]!;
    if (partition.partitionEpoch !== wanted!.partitionEpoch) {
      this.problem ??=
        "partition-epoch-increases: a request with a stale partition epoch was accepted";
    }
    for (const { brokerId, brokerEpoch } of wanted!.newIsrWithEpochs) {
      if (before.brokers.get(brokerId)?.brokerEpoch === brokerEpoch) continue;
      this.problem ??= "isr-join-caught-up: a member with a stale broker epoch joined the ISR";
    }
  }

  #heartbeat(brokerId: number, wantShutDown: boolean): void {
    const machine = this.#machine(brokerId);
    const { brokerEpoch } = machine;
    if (brokerEpoch === null || !this.#isCurrent(brokerId)) return;
    const currentMetadataOffset = this.image.offset - this.#below(2);
    const beat = {
      brokerId,
      brokerEpoch,
      currentMetadataOffset,
      wantShutDown,
      wantFence: false,
      offlineLogDirs: [],
    };
    const params = { heartbeatManager: this.#heartbeatManager, topicConfigs };
    const response = this.#run("heartbeat", (image) => brokerHeartbeat(image, beat, params));
    const touch = { brokerId, brokerEpoch, metadataOffset: currentMetadataOffset };
    this.#heartbeatManager.touch(touch, this.image, 0);
    if (response?.shouldShutDown !== true) return;
    machine.cleanEpoch = brokerEpoch;
    machine.brokerEpoch = null;
    this.#count("clean shutdown");
  }

  /** Starts a new broker process, which registers with its clean shutdown epoch if it has one. */
  #start(brokerId: number): void {
    const machine = this.#machine(brokerId);
    const before = this.image;
    const response = this.#run("register", (image) =>
      registerIncarnation(
        image,
        registration(brokerId, {
          logDirs: machine.directories,
          previousBrokerEpoch: machine.cleanEpoch,
          rack: `rack${brokerId % 2}`,
        }),
        { nextOffset: image.offset + 1, hasSession: false, topicConfigs },
      ),
    );
    if (response === undefined) return;
    if (response.brokerEpoch !== before.offset + 1)
      this.problem ??=
        "fencing-follows-log: the broker epoch is not the offset of the registration";
    if (!response.isClean) this.#checkEpochBumped(brokerId, before);
    machine.brokerEpoch = response.brokerEpoch;
    machine.cleanEpoch = null;
  }

  /**
   * Checks that an unclean restart bumps the leader epoch, so that offsets are not reused within an
   * epoch.
   */
  #checkEpochBumped(brokerId: number, before: MetadataImage): void {
    this.#count("unclean registration");
    for (const [index, old] of (before.topicsByName.get(TOPIC)?.partitions ?? []).entries()) {
      const members = [...old.isr, ...old.eligibleLeaderReplicas, ...old.lastKnownElr, old.leader];
      if (!members.includes(brokerId)) continue;
      if (this.#topic().partitions[index]!.leaderEpoch > old.leaderEpoch) continue;
      this.problem ??= "restart-fencing: the leader epoch was not bumped";
    }
  }

  /** Stops a broker with kill -9, or with a power loss that drops unsynced records. */
  #stop(brokerId: number, losesData: boolean): void {
    this.#machine(brokerId).brokerEpoch = null;
    if (losesData) this.#loseUnsynced(brokerId);
    if (this.#below(2) === 0) return;
    // Restart before the controller has noticed the failure.
    this.#start(brokerId);
    this.#heartbeat(brokerId, false);
  }

  #expire(anyId: number): void {
    const { leader } = this.#pick(this.#partitions());
    const brokerId = this.#below(2) === 0 ? leader : anyId;
    const broker = this.image.brokers.get(brokerId);
    if (broker === undefined) return;
    if (this.#below(2) === 0) {
      const { brokerEpoch } = broker;
      this.#run("fence dead", (image) =>
        fenceDeadBroker(image, { brokerId, brokerEpoch }, topicConfigs),
      );
    } else this.#run("expire", (image) => fenceBroker(image, brokerId, topicConfigs));
  }

  #reassign(): void {
    const { partitionIndex } = this.#pick(this.#partitions());
    const count = 1 + this.#below(3);
    const from = this.#below(BROKER_IDS.length);
    const wanted = Array.from({ length: count }, (_, i) => BROKER_IDS[(from + i) % 4]!);
    const replicas = this.#below(3) === 0 ? null : wanted;
    this.#run("reassign", (image) =>
      alterPartitionReassignments(
        image,
        {
          topics: [{ name: TOPIC, partitions: [{ partitionIndex, replicas }] }],
          allowReplicationFactorChange: true,
        },
        topicConfigs,
      ),
    );
  }

  #elect(): void {
    const electionType = this.#below(8) === 0 ? "unclean" : "preferred";
    const { partitionIndex } = this.#pick(this.#partitions());
    const topicPartitions = [{ topic: TOPIC, partitions: [partitionIndex] }];
    this.#run(`elect ${electionType}`, (image) =>
      electLeaders(this.#seen(image), { electionType, topicPartitions }, topicConfigs),
    );
  }

  /** Runs best-log elections with the log lengths of the running brokers. */
  #recover(): void {
    for (const { topic: found, partition } of leaderlessPartitions(this.image)) {
      if (!needsBestLogElection(partition)) continue;
      const logEnds = new Map(
        partition.lastKnownElr.flatMap((id) => {
          const { brokerEpoch } = this.#machine(id);
          const endOffset = this.#state(partition).lengths.get(id) ?? 0;
          const log = {
            lastEpoch: 0,
            endOffset,
            highWatermark: 0,
            isCorrupt: false,
            isOffline: false,
          };
          return brokerEpoch === null ? [] : [[id, { brokerEpoch, ...log }] as const];
        }),
      );
      this.#run("best log", (image) =>
        electBestLog(
          image,
          {
            topicId: found.topicId,
            partitionIndex: partition.partitionIndex,
            logEnds,
            partitionEpoch: partition.partitionEpoch,
            isDeadlinePassed: this.#below(2) === 0,
          },
          topicConfigs,
        ),
      );
    }
  }

  #configure(): void {
    const operation = "SET" as const;
    const change =
      this.#below(3) > 0
        ? { name: "min.insync.replicas", operation, value: String(1 + this.#below(2)) }
        : {
            name: "unclean.leader.election.enable",
            operation,
            value: String(this.#below(4) === 0),
          };
    this.#run("configure", (image) =>
      alterConfigs(
        image,
        {
          resources: [
            {
              resourceType: 2,
              resourceName: TOPIC,
              change: { kind: "incremental", operations: [change] },
            },
          ],
          validateOnly: false,
        },
        CONFIG_RULES,
        UNRESTRICTED,
      ),
    );
  }

  #failDirectory(brokerId: number): void {
    if (!this.#isCurrent(brokerId)) return;
    const [directoryId] = this.#machine(brokerId).directories;
    this.#run("failed directory", (image) => ({
      records: takeDirectoriesOffline(
        image,
        { brokerId, directoryIds: [directoryId] },
        topicConfigs,
      ),
      response: null,
    }));
    // This was the broker's only directory, so the process exits.
    this.#machine(brokerId).brokerEpoch = null;
    this.#loseUnsynced(brokerId);
  }

  #wipe(brokerId: number): void {
    const machine = this.#machine(brokerId);
    if (machine.brokerEpoch !== null) return;
    machine.directories = [uuid()];
    machine.cleanEpoch = null;
    for (const { lengths } of this.#replication.values()) lengths.set(brokerId, 0);
  }

  #unregister(brokerId: number): void {
    if (this.#machine(brokerId).brokerEpoch !== null || !this.image.brokers.has(brokerId)) return;
    this.#run("unregister", (image) => unregisterBroker(image, brokerId, topicConfigs));
  }

  /** Drops the records that a broker has not fsynced: those that count toward no commit. */
  #loseUnsynced(brokerId: number): void {
    for (const { lengths, positions, committed } of this.#replication.values()) {
      const synced = Math.max(committed, positions.get(brokerId) ?? 0);
      lengths.set(brokerId, Math.min(lengths.get(brokerId) ?? 0, synced));
    }
  }

  /** Runs a controller operation, applies its records and checks the invariants. */
  #run<A>(
    operation: string,
    decision: (image: MetadataImage) => ControllerResult<A>,
  ): A | undefined {
    if (this.problem !== null) return undefined;
    const { records, response } = decision(this.image);
    const written = records.flatMap((value) => {
      const { record } = this.#planted;
      return (
        (record === undefined ? value : record(decodeMetadataRecord(value), value, this.image)) ??
        []
      );
    });
    // Simulate a controller failure between two batches: only a prefix is written, and no response
    // is sent.
    const isPartial = SPLIT.has(operation) && written.length > 1 && this.#below(8) === 0;
    if (isPartial) {
      written.length = 1 + this.#below(written.length - 1);
      this.#count("partial write");
    }
    if (written.length === 0) return response;
    this.#count(operation);
    this.#values.push(...written);
    const before = this.image;
    this.image = apply(before, written);
    // The controller's own assertions must accept whatever a correct controller does.
    if (Object.keys(this.#planted).length === 0) {
      assertInvariants(deltaBetween(before, this.image), topicConfigs);
    }
    const { problem, elections } = checkInvariants({
      before,
      image: this.image,
      operation,
      replication: this.#replication,
      isRunning: (brokerId) => this.#isCurrent(brokerId),
      isUncleanEnabled: this.#isUncleanEnabled(before),
      minInsyncReplicas: this.#minInsync(),
    });
    this.problem ??= problem;
    for (const election of elections) this.#count(election);
    return isPartial ? undefined : response;
  }

  #isUncleanEnabled(image: MetadataImage): boolean {
    return topicOverrides(image, TOPIC).get("unclean.leader.election.enable") === "true";
  }

  #minInsync(): number {
    return Number(topicOverrides(this.image, TOPIC).get("min.insync.replicas"));
  }

  #seen(image: MetadataImage): MetadataImage {
    return this.#planted.seen?.(image) ?? image;
  }

  #topic() {
    return this.image.topicsByName.get(TOPIC)!;
  }

  #partitions(): readonly PartitionImage[] {
    return this.image.topicsByName.get(TOPIC)?.partitions ?? [];
  }

  #state({ partitionIndex }: PartitionImage): Replication {
    return this.#replication.get(partitionIndex)!;
  }

  #machine(brokerId: number): Machine {
    return this.#machines.get(brokerId)!;
  }

  #isRunning(brokerId: number): boolean {
    return this.#machines.get(brokerId)?.brokerEpoch !== null;
  }

  /** Whether the broker's running process is its registered incarnation. */
  #isCurrent(brokerId: number): boolean {
    const epoch = this.#machines.get(brokerId)?.brokerEpoch;
    const registered = this.image.brokers.get(brokerId)?.brokerEpoch;
    return epoch !== null && epoch !== undefined && epoch === registered;
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#below(items.length)]!;
  }

  #below(bound: number): number {
    return randomBelow(this.#random, bound);
  }

  #count(operation: string): void {
    this.counts.set(operation, (this.counts.get(operation) ?? 0) + 1);
  }
}
