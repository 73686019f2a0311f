import { int, long, short } from "./spec.ts";

// Configs for the transaction coordinator.

export const TRANSACTION_KEYS = {
  "transaction.max.timeout.ms": int(
    900000,
    { min: 1 },
    "The maximum transaction.timeout.ms that a producer may request.",
  ),
  "transaction.abort.timed.out.transaction.cleanup.interval.ms": int(
    10000,
    { min: 1 },
    "How often the coordinator aborts the transactions that have timed out.",
  ),
  "transactional.id.expiration.ms": int(
    604800000,
    { min: 1 },
    "How long the coordinator remembers a transactional id after its last transaction.",
  ),
  "transaction.remove.expired.transaction.cleanup.interval.ms": int(
    3600000,
    { min: 1 },
    "How often the coordinator removes expired transactional ids.",
  ),
  "transaction.state.log.num.partitions": int(
    50,
    { min: 1 },
    "The number of partitions of __transaction_state. Applies only when the topic is created.",
  ),
  "transaction.state.log.replication.factor": short(
    3,
    { min: 1 },
    "The replication factor of __transaction_state. Transactions are unavailable until this many brokers are up and the topic can be created. The default is 1 in a single-node cluster.",
  ),
  "transaction.state.log.min.isr": int(
    2,
    { min: 1 },
    "The min.insync.replicas of __transaction_state. Applies only when the topic is created.",
  ),
  "transaction.state.log.segment.bytes": int(
    104857600,
    { min: 1 },
    "The segment size of __transaction_state. Smaller segments are compacted sooner.",
  ),
  "holdfast.bootstrap.transaction.version": int(
    2,
    { min: 0, max: 2 },
    "The transaction.version of a new cluster: 2 bumps the epoch with every transaction (KIP-890), and 0 or 1 selects the classic " +
      "protocol. The first active controller applies it. Use kafka-features to change the level of an existing cluster.",
  ),
  "holdfast.transaction.state.max.bytes": long(
    536870912,
    { min: 1 },
    "The memory for transactional ids and their open transactions, divided equally among the partitions of __transaction_state. " +
      "An id takes about 300 bytes. A partition rejects new ids once half of its share is used.",
  ),
} as const;
