import type { Clock } from "../../base/clock.ts";
import { RpcError } from "../../base/rpc.ts";
import { errorName, KafkaError } from "../../protocol/errors/kafka-error.ts";
import { ProtobufError } from "../../rpc/protobuf.ts";
import type { MissingBatchesRequest } from "../../replica/missing-batches.ts";
import type { RepairPeers } from "../../replica/repairs.ts";
import type { Switches } from "../config/switches.ts";
import type { BrokerLifecycle } from "../lifecycle/broker-lifecycle.ts";
import { LOST_DIRECTORY, type MetadataImage, type PartitionImage } from "../metadata/image.ts";
import { activeBrokers, findPartition } from "../metadata/image-queries.ts";
import type { MetadataManager } from "../lifecycle/metadata-manager.ts";
import { canLeadIn } from "../controller/core/partition-change.ts";
import { ALTER_PARTITION } from "../controller/partition-commands.ts";
import type { NodePeers } from "./node-peers.ts";

export interface RepairPeersParts {
  readonly peers: Pick<NodePeers, "fetchMissingBatches">;
  readonly metadata: MetadataManager;
  readonly lifecycle: BrokerLifecycle;
  readonly clock: Clock;
}

/**
 * How long to wait for another replica to return the missing batches, which may be a megabyte on a
 * slow link. It is the default of Kafka's replica.socket.timeout.ms. Pings detect a dead replica sooner.
 */
const FETCH_TIMEOUT_MS = 30_000;
const RESIGN_TIMEOUT_MS = 10_000;

/**
 * Gives log repair access to the cluster: it finds a partition's other live replicas, fetches
 * batches from them, and resigns leadership. `signal` aborts all fetches.
 */
export function repairPeersOf(
  { peers, metadata, lifecycle, clock }: RepairPeersParts,
  { nodeId, switches }: { readonly nodeId: number; readonly switches: Switches },
  signal: AbortSignal,
): RepairPeers {
  return {
    othersOf: (id) => {
      const active = new Set(activeBrokers(metadata.image).map(({ brokerId }) => brokerId));
      const replicas = findPartition(metadata.image, id)?.replicas ?? null;
      return replicas && replicas.filter((each) => each !== nodeId && active.has(each));
    },
    fetch: async (brokerId, request) => {
      const broker = activeBrokers(metadata.image).find((each) => each.brokerId === brokerId);
      if (broker === undefined) return null;
      const timeout = new AbortController();
      const timer = clock.after(FETCH_TIMEOUT_MS, () => timeout.abort());
      try {
        return await peers.fetchMissingBatches(
          broker,
          request,
          AbortSignal.any([signal, timeout.signal]),
        );
      } catch (error) {
        if (error instanceof RpcError || error instanceof ProtobufError) return null;
        throw error;
      } finally {
        timer.cancel();
      }
    },
    resign: async (id) => {
      const partition = findPartition(metadata.image, id);
      const { brokerEpoch } = lifecycle;
      if (partition?.leader !== nodeId || brokerEpoch === null) return false;
      // The controller could elect uncleanly, which Kafka does not do for a corrupt batch.
      if (switches.handsOverUncleanly && !hasCleanSuccessor(metadata.image, partition))
        return false;
      const request = resignation({ nodeId, brokerEpoch }, id, partition);
      try {
        const response = await metadata.submit(ALTER_PARTITION, request, RESIGN_TIMEOUT_MS);
        const outcome = response.topics[0]?.partitions[0]?.errorCode ?? response.errorCode;
        return errorName(outcome) === "NEW_LEADER_ELECTED";
      } catch (error) {
        if (error instanceof KafkaError) return false;
        throw error;
      }
    },
    reportLoss: async ({ topicId, partitionIndex }) => {
      // Without a best-log election, the controller would elect this replica again.
      if (switches.electsLastKnownLeader) return false;
      const lost = { topicId, partitionIndex, directoryId: LOST_DIRECTORY };
      try {
        await lifecycle.assignDirectories([lost], RESIGN_TIMEOUT_MS);
        return true;
      } catch (error) {
        if (error instanceof KafkaError) return false;
        throw error;
      }
    },
  };
}

function hasCleanSuccessor(image: MetadataImage, partition: PartitionImage): boolean {
  const { leader, isr, eligibleLeaderReplicas } = partition;
  return [...isr, ...eligibleLeaderReplicas].some(canLeadIn(image, partition, { leaving: leader }));
}

/**
 * Builds the AlterPartition request with which a leader resigns: it proposes the current ISR
 * without itself.
 */
function resignation(
  { nodeId, brokerEpoch }: { readonly nodeId: number; readonly brokerEpoch: number },
  { topicId }: Pick<MissingBatchesRequest, "topicId">,
  { partitionIndex, leaderEpoch, partitionEpoch, isr }: PartitionImage,
) {
  const others = isr.filter((brokerId) => brokerId !== nodeId);
  const partition = {
    partitionIndex,
    leaderEpoch,
    partitionEpoch,
    newIsr: [],
    leaderRecoveryState: 0,
    newIsrWithEpochs: others.map((brokerId) => ({ brokerId, brokerEpoch: -1 })),
  };
  return { brokerId: nodeId, brokerEpoch, topics: [{ topicId, partitions: [partition] }] };
}
