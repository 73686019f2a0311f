import type { Ports } from "../base/ports.ts";
import type { TimerQueue } from "../base/timer-queue.ts";
import type { ReplicaManager } from "../replica/manager.ts";
import type { LogManager } from "../storage/manager/log-manager.ts";
import { transactionOptionsOf } from "./broker-options.ts";
import type { BrokerConfig } from "./config/keys.ts";
import type { GroupCoordinator } from "./group/coordinator.ts";
import { ProducerIdManager } from "./lifecycle/producer-id-manager.ts";
import type { MetadataImage } from "./metadata/image.ts";
import type { NodeMetadata } from "./node-metadata.ts";
import { openCallPeers } from "./peers/call-peers.ts";
import { TRANSACTION_CALLS } from "./peers/transaction-calls.ts";
import type { TransactionPeer } from "./transaction/contract.ts";
import { TransactionCoordinator } from "./transaction/coordinator.ts";
import { markerWriter } from "./transaction/marker-writer.ts";
import { transactionCoordinatorOf, TransactionVerifier } from "./transaction/verifier.ts";
import { UNRESTRICTED } from "./security/acl/access.ts";

export interface NodeTransactionsDependencies extends NodeMetadata {
  readonly ports: Ports;
  readonly timers: TimerQueue;
  readonly logs: LogManager;
  readonly replicas: ReplicaManager;
  readonly coordinator: GroupCoordinator;
  /** Registers a cleanup action. The node runs them in reverse order when it closes. */
  readonly onClose: (close: () => Promise<void> | void) => void;
}

/** The parts of a broker that serve idempotent and transactional producers. */
export interface NodeTransactions {
  readonly producerIds: ProducerIdManager;
  readonly transactions: TransactionCoordinator;
  readonly verifier: TransactionVerifier;
  readonly writeTxnMarkers: TransactionPeer["writeTxnMarkers"];
}

/** Creates the transaction coordinator, and connects it and the partitions to the other brokers. */
export function openNodeTransactions(
  dependencies: NodeTransactionsDependencies,
  config: BrokerConfig,
): NodeTransactions {
  const { peers, metadata, lifecycle, logs, replicas, coordinator, timers, onClose } = dependencies;
  const { clock, logger, offload } = dependencies.ports;
  const image = (): MetadataImage => metadata.pendingImage;
  const producerIds = new ProducerIdManager(
    () => lifecycle.allocateProducerIds(maxProducerId(logs)),
    () => (maxProducerId(logs) < metadata.image.nextProducerId ? -1 : maxProducerId(logs)),
  );
  const writeTxnMarkers = markerWriter({
    clock,
    replicas,
    completeOffsetTransaction: (...marker) => coordinator.completeTransaction(...marker),
  });
  const local: TransactionPeer = {
    writeTxnMarkers,
    // Only partition leaders make this call, after they have authorized the producer.
    addPartitionsToTxn: (request, topicIds) =>
      transactions.addPartitionsToTxn(request, 5, UNRESTRICTED, new Set(topicIds)),
  };
  const nodeId = config["node.id"];
  const { peerOf, close } = openCallPeers(
    { nodeId, peers, clock, timers, image },
    TRANSACTION_CALLS,
    local,
  );
  onClose(close);
  const transactions = new TransactionCoordinator(
    { clock, logger, offload, metadata, peers: peerOf, nextProducerId: () => producerIds.next() },
    transactionOptionsOf(config),
  );
  onClose(() => transactions.close());
  metadata.subscribe(() => transactions.onMetadataChanged());
  const verifier = new TransactionVerifier({
    clock,
    replicas,
    peers: peerOf,
    coordinatorOf: (transactionalId) => transactionCoordinatorOf(image(), transactionalId),
    isEnabled: () => config["transaction.partition.verification.enable"],
  });
  return { producerIds, transactions, verifier, writeTxnMarkers };
}

/** Returns the highest producer id in any online log, or -1 if there is none. */
function maxProducerId(logs: LogManager): number {
  let max = -1;
  for (const log of logs.logsOnline()) max = Math.max(max, log.maxProducerId);
  return max;
}
