import { uuidToBytes } from "../../base/ids.ts";
import { APIS } from "../../protocol/apis.ts";
import { uuidField } from "../../rpc/protobuf.ts";
import type { TransactionPeer } from "../transaction/contract.ts";
import { MARKER_TIMEOUT_MS } from "../transaction/marker-writer.ts";
import { type CallService, respond, unsupportedCall } from "./calls.ts";

/** The gRPC method of the stream between partition leaders and transaction coordinators. */
export const TRANSACTIONS_SERVICE = "holdfast.Transactions/Exchange";

const ADD_PARTITIONS_VERSION = 5;
const WRITE_MARKERS_VERSION = 2;

/** Carries the requests of a TransactionPeer as Kafka messages. */
export const TRANSACTION_CALLS: CallService<TransactionPeer> = {
  method: TRANSACTIONS_SERVICE,
  timeoutMs: MARKER_TIMEOUT_MS + 5_000,
  remote: (send) => ({
    addPartitionsToTxn: (request, topicIds) =>
      send(APIS.addPartitionsToTxn, ADD_PARTITIONS_VERSION, request, topicIds.map(uuidToBytes)),
    writeTxnMarkers: (request) => send(APIS.writeTxnMarkers, WRITE_MARKERS_VERSION, request),
  }),
  execute(local, call) {
    // Earlier versions of AddPartitionsToTxn are those of clients, and have other fields.
    if (call.apiKey === APIS.addPartitionsToTxn.key && call.apiVersion >= 4) {
      const topicIds = call.topicIds.map((bytes) => uuidField(bytes, "topic_ids"));
      return respond(APIS.addPartitionsToTxn, call, (request) =>
        local.addPartitionsToTxn(request, topicIds),
      );
    }
    if (call.apiKey === APIS.writeTxnMarkers.key) {
      return respond(APIS.writeTxnMarkers, call, (request) => local.writeTxnMarkers(request));
    }
    throw unsupportedCall(call);
  },
};
