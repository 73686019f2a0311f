// The events that an audit reads. They are defined beside their writer, because a node cannot import
// from src/lab.
export type {
  ApiVersionsEvent,
  AssignmentEvent,
  DeleteRecordsEvent,
  DeliveredBatch,
  EndTransactionEvent,
  EventOrigin,
  FetchEvent,
  FetchedPartition,
  InitProducerIdEvent,
  LedgerEvent,
  ListOffsetsEvent,
  OffsetCommitEvent,
  OffsetFetchEvent,
  PartitionRef,
  PartitionResult,
  ProduceEvent,
  ProduceResultEvent,
  ProducedPartition,
  TransactionalProducer,
} from "../intercept/ledger/events.ts";
