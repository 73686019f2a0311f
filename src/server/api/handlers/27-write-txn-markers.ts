import { APIS } from "../../../protocol/apis.ts";
import type { TransactionPeer } from "../../transaction/contract.ts";
import { checkRequestSize } from "../../transaction/request-size.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";
import { deniedResponse } from "../authorization.ts";

// WriteTxnMarkers, versions 1-2: appends commit or abort markers to partitions that this broker
// leads. Operators send it to end a hanging transaction (`kafka-transactions abort`, KIP-664).
// Transaction coordinators send the same request over gRPC.
//
// - v2: the transaction version, which makes the epoch check stricter (KIP-1228)

export function writeTxnMarkersHandler({
  writeTxnMarkers,
}: Pick<TransactionPeer, "writeTxnMarkers">): TypedApiHandler<
  typeof APIS.writeTxnMarkers.request,
  typeof APIS.writeTxnMarkers.response
> {
  const rights = { inHandler: "Alter or ClusterAction on the cluster" };
  return handlerFor(APIS.writeTxnMarkers, rights, (request, { apiVersion, access }) => {
    checkRequestSize(request.markers);
    return access.allows("Alter", "Cluster") || access.authorize("ClusterAction", "Cluster")
      ? writeTxnMarkers(request)
      : deniedResponse(APIS.writeTxnMarkers, apiVersion, request, "CLUSTER_AUTHORIZATION_FAILED");
  });
}
