import { KafkaError } from "../../../src/protocol/errors/kafka-error.ts";
import { alterConfigs } from "../../../src/server/controller/alter-configs.ts";
import { alterPartition } from "../../../src/server/controller/alter-partition.ts";
import { assignReplicasToDirs } from "../../../src/server/controller/assign-replicas.ts";
import { electBestLog, type ReportedLogEnd } from "../../../src/server/controller/best-log.ts";
import { registerIncarnation } from "../../../src/server/controller/broker-registration.ts";
import { electLeaders, type ElectionType } from "../../../src/server/controller/elect-leaders.ts";
import { brokerHeartbeat } from "../../../src/server/controller/fencing/heartbeat.ts";
import {
  type BrokerIncarnation,
  fenceDeadBroker,
  startControlledShutdown,
  unfenceBroker,
} from "../../../src/server/controller/fencing/operations.ts";
import { assertInvariants } from "../../../src/server/controller/core/invariants.ts";
import { RECOVERING } from "../../../src/server/controller/core/leader-election.ts";
import { partitionRules } from "../../../src/server/controller/core/partition-change.ts";
import { alterPartitionReassignments } from "../../../src/server/controller/partition-reassignments.ts";
import { deltaBetween } from "../../../src/server/metadata/image-builder.ts";
import {
  LOST_DIRECTORY,
  type MetadataImage,
  type PartitionImage,
  type TopicImage,
} from "../../../src/server/metadata/image.ts";
import { UNRESTRICTED } from "../../../src/server/security/acl/access.ts";
import {
  apply,
  clusterOf,
  DEFAULTS,
  registration,
  topic,
  withTopics,
} from "../../unit/server/controller/cluster-image.ts";
import { CONFIG_RULES } from "../../unit/server/controller/fake-controller.ts";
import { cached } from "./cached.ts";

// The controller's side of the model. Every decision is made by the controller's own functions.

const { topicConfigs } = DEFAULTS;
const TOPIC = "orders";
const TOPIC_RESOURCE = 2;
const MIN_ISR = "min.insync.replicas";

/** A controller operation: returns the records to append. Its outcomes are cached by its identity. */
export type Operation = (image: MetadataImage) => { readonly records: readonly Buffer[] };

export interface Outcome {
  readonly metadata: Metadata;
  readonly isNewLeaderEpoch: boolean;
  readonly isNewPartitionEpoch: boolean;
}

/**
 * A state of the cluster metadata. Images that differ only in their epochs, their directory ids,
 * the leader recovery state or the order of a set are the same object, which makes
 * the number of states finite.
 */
export class Metadata {
  static readonly #all = new Map<string, Metadata>();
  readonly id = Metadata.#all.size;
  readonly partition: PartitionImage;
  readonly minIsr: number;
  readonly fenced: readonly number[];
  /** The brokers that have begun a controlled shutdown, and have not registered again. */
  readonly shuttingDown: readonly number[];
  readonly #image: MetadataImage;
  readonly #outcomes = new Map<Operation, Outcome>();

  /** Returns a healthy cluster whose partition is on brokers 1, 2 and 3, with min ISR 2. */
  static initial(brokerIds: readonly number[]): Metadata {
    const assignments = [{ partitionIndex: 0, brokerIds: [1, 2, 3] }];
    const configs = [{ name: MIN_ISR, value: "2" }];
    return Metadata.#of(
      withTopics(clusterOf(...brokerIds), topic(TOPIC, { assignments, configs })),
    );
  }

  static #of(image: MetadataImage): Metadata {
    const metadata = new Metadata(image);
    return cached(Metadata.#all, `${image.brokers.size} ${metadata.describe()}`, () => metadata);
  }

  private constructor(image: MetadataImage) {
    this.#image = image;
    this.partition = partitionOf(image);
    this.minIsr = partitionRules(image, topicConfigs)(topicOf(image)).minInsyncReplicas;
    this.fenced = [...image.brokers.values()].flatMap((broker) =>
      broker.isFenced ? broker.brokerId : [],
    );
    this.shuttingDown = [...image.brokers.values()].flatMap((broker) =>
      broker.isInControlledShutdown ? broker.brokerId : [],
    );
  }

  /** Runs an operation. Throws InvariantError if the controller's own assertions reject its records. */
  after(operation: Operation): Outcome {
    return cached(this.#outcomes, operation, () => {
      const image = apply(this.#image, operation(this.#image).records);
      assertInvariants(deltaBetween(this.#image, image), topicConfigs);
      const { leaderEpoch, partitionEpoch } = partitionOf(image);
      return {
        metadata: Metadata.#of(image),
        isNewLeaderEpoch: leaderEpoch > this.partition.leaderEpoch,
        isNewPartitionEpoch: partitionEpoch > this.partition.partitionEpoch,
      };
    });
  }

  /** Returns everything that distinguishes this state from another. */
  describe(): string {
    const { partition } = this;
    const lists = {
      ISR: sorted(partition.isr),
      ELR: sorted(partition.eligibleLeaderReplicas),
      // The order of these two lists breaks ties in an election.
      "last known ELR": partition.lastKnownElr,
      replicas: partition.replicas,
      complete: sorted(partition.completeReplicas),
      adding: partition.addingReplicas,
      removing: partition.removingReplicas,
      fenced: sorted(this.fenced),
      "shutting down": sorted(this.shuttingDown),
    };
    const shown = Object.entries(lists).flatMap(([name, ids]) =>
      ids.length > 0 ? `${name} [${ids.join()}]` : [],
    );
    return [`leader ${partition.leader}`, ...shown, `min ISR ${this.minIsr}`].join(", ");
  }
}

export function fence(brokerId: number): Operation {
  return (image) => fenceDeadBroker(image, incarnation(image, brokerId), topicConfigs);
}

export function unfence(brokerId: number): Operation {
  return (image) => unfenceBroker(image, brokerId, topicConfigs);
}

/**
 * Sends a heartbeat that requests a controlled shutdown. The broker hands over its leadership if it
 * can, and is fenced otherwise. The controller does not wait for other brokers to learn of a handover.
 */
export function requestShutdown(brokerId: number): Operation {
  const heartbeatManager = { isShutdownPropagated: () => true, fencingOffset: () => 0 };
  return (image) => {
    const command = {
      ...incarnation(image, brokerId),
      currentMetadataOffset: image.offset,
      wantFence: false,
      wantShutDown: true,
      offlineLogDirs: [],
    };
    return brokerHeartbeat(image, command, { heartbeatManager, topicConfigs });
  };
}

/** Starts a controlled shutdown whatever the broker's role is, as when it leads some other partition. */
export function startShutdown(brokerId: number): Operation {
  return (image) =>
    image.brokers.get(brokerId)!.isFenced
      ? { records: [] }
      : startControlledShutdown(image, brokerId, topicConfigs);
}

/** Registers a new incarnation of the broker. With a new disk, it also assigns the replica to that disk. */
export function register(brokerId: number, how: "clean" | "unclean" | "new disk"): Operation {
  return (image) => {
    const { logDirs, brokerEpoch } = image.brokers.get(brokerId)!;
    const previousBrokerEpoch = how === "clean" ? brokerEpoch : null;
    const command = registration(
      brokerId,
      how === "new disk" ? {} : { logDirs, previousBrokerEpoch },
    );
    const context = { nextOffset: image.offset + 1, hasSession: false, topicConfigs };
    const { records } = registerIncarnation(image, command, context);
    const assigned = assignDirectory(brokerId, command.logDirs[0]!)(apply(image, records));
    return { records: [...records, ...assigned.records] };
  };
}

/** Reports that the broker's replica has lost records (rule `local-loss-stays-local`). */
export function reportLoss(brokerId: number): Operation {
  return assignDirectory(brokerId, LOST_DIRECTORY);
}

function assignDirectory(brokerId: number, id: typeof LOST_DIRECTORY): Operation {
  return (image) => {
    const topics = [{ topicId: topicOf(image).topicId, partitions: [{ partitionIndex: 0 }] }];
    const command = { ...incarnation(image, brokerId), directories: [{ id, topics }] };
    return assignReplicasToDirs(image, command, topicConfigs);
  };
}

/** An AlterPartition request. Its epochs are given relative to the current ones. */
export interface Proposal {
  readonly leaderId: number;
  /** An ISR without the leader is a resignation. */
  readonly isr: readonly number[];
  /** Whether the leader resigns as a replica that has lost records. */
  readonly hasLostRecords?: boolean;
  readonly hasStalePartitionEpoch?: boolean;
  /** The members whose broker epochs are stale, in ascending order. */
  readonly restarted?: readonly number[];
}

const proposals = new Map<string, Operation>();

export function proposalKey(proposal: Proposal): string {
  const { leaderId, isr, hasLostRecords, hasStalePartitionEpoch, restarted = [] } = proposal;
  return `${leaderId}${hasLostRecords ? "L" : ""}${hasStalePartitionEpoch ? "S" : ""}/${isr.join("")}/${restarted.join("")}`;
}

export function alterIsr(proposal: Proposal): Operation {
  const { leaderId, isr, hasLostRecords, hasStalePartitionEpoch, restarted = [] } = proposal;
  return cached(proposals, proposalKey(proposal), () => (image) => {
    const asProposed = (brokerId: number): BrokerIncarnation => ({
      brokerId,
      brokerEpoch:
        incarnation(image, brokerId).brokerEpoch - (restarted.includes(brokerId) ? 1 : 0),
    });
    const { leaderEpoch, partitionEpoch } = partitionOf(image);
    const requested = {
      partitionIndex: 0,
      leaderEpoch,
      partitionEpoch: partitionEpoch - (hasStalePartitionEpoch ? 1 : 0),
      leaderRecoveryState: hasLostRecords ? RECOVERING : 0,
      newIsr: [],
      newIsrWithEpochs: isr.map(asProposed),
    };
    const topics = [{ topicId: topicOf(image).topicId, partitions: [requested] }];
    try {
      return alterPartition(image, { ...asProposed(leaderId), topics }, topicConfigs);
    } catch (error) {
      if (error instanceof KafkaError && error.errorName === "STALE_BROKER_EPOCH")
        return { records: [] };
      throw error;
    }
  });
}

export function elect(electionType: ElectionType): Operation {
  return (image) => electLeaders(image, { electionType, topicPartitions: null }, topicConfigs);
}

/** The LogEnds response of a broker's current incarnation. */
export type LogEndReport = readonly [brokerId: number, Omit<ReportedLogEnd, "brokerEpoch">];

const bestLogElections = new Map<string, Operation>();

/** Holds a best-log election whose deadline has passed. That must not end its wait for a candidate. */
export function electBest(reports: readonly LogEndReport[]): Operation {
  const key = reports
    .map(([id, end]) => `${id} ${end.lastEpoch} ${end.endOffset} ${end.isOffline}`)
    .join();
  return cached(bestLogElections, key, () => (image) => {
    const command = {
      topicId: topicOf(image).topicId,
      partitionIndex: 0,
      partitionEpoch: partitionOf(image).partitionEpoch,
      logEnds: new Map(reports.map(([id, end]) => [id, { ...end, ...incarnation(image, id) }])),
      isDeadlinePassed: true,
    };
    return electBestLog(image, command, topicConfigs);
  });
}

export function setMinIsr(minIsr: number): Operation {
  const operations = [{ name: MIN_ISR, operation: "SET", value: String(minIsr) }] as const;
  const change = { kind: "incremental", operations } as const;
  const resources = [{ resourceType: TOPIC_RESOURCE, resourceName: TOPIC, change }];
  return (image) =>
    alterConfigs(image, { resources, validateOnly: false }, CONFIG_RULES, UNRESTRICTED);
}

/** Starts a reassignment, or cancels the current one if `replicas` is null. */
export function reassign(replicas: number[] | null): Operation {
  const topics = [{ name: TOPIC, partitions: [{ partitionIndex: 0, replicas }] }];
  return (image) =>
    alterPartitionReassignments(
      image,
      { topics, allowReplicationFactorChange: true },
      topicConfigs,
    );
}

function incarnation(image: MetadataImage, brokerId: number): BrokerIncarnation {
  return { brokerId, brokerEpoch: image.brokers.get(brokerId)!.brokerEpoch };
}

function topicOf(image: MetadataImage): TopicImage {
  return image.topicsByName.get(TOPIC)!;
}

function partitionOf(image: MetadataImage): PartitionImage {
  return topicOf(image).partitions[0]!;
}

function sorted(ids: readonly number[]): number[] {
  return ids.toSorted((a, b) => a - b);
}
