import { APIS } from "../../../protocol/apis.ts";
import { errorCode } from "../../../protocol/errors/kafka-error.ts";
import type {
  DescribeClusterRequest,
  DescribeClusterResponse,
} from "../../../protocol/messages/60-describe-cluster.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";
import { type ApiError, apiError } from "../../controller/core/controller.ts";
import type { MetadataImage } from "../../metadata/image.ts";
import {
  type ControllerChoice,
  controllerForClients,
  endPointOf,
  isReachableBy,
} from "../../metadata/image-queries.ts";
import type { MetadataManager } from "../../lifecycle/metadata-manager.ts";
import { AUTHORIZED_OPERATIONS_OMITTED } from "../../security/acl/access.ts";

// DescribeCluster, versions 0-2 (KIP-700). Only the broker endpoint type is served: controllers
// have no Kafka-protocol listener.
//
// - v1: the endpoint type that the client expects (KIP-919)
// - v2: fenced brokers (KIP-1073)

export interface DescribeClusterDependencies {
  readonly metadata: Pick<MetadataManager, "image">;
  readonly clusterId: string;
  readonly controllerChoice: ControllerChoice;
}

const BROKER_ENDPOINT = 1;
const CONTROLLER_ENDPOINT = 2;

export function describeClusterHandler(
  dependencies: DescribeClusterDependencies,
): TypedApiHandler<typeof APIS.describeCluster.request, typeof APIS.describeCluster.response> {
  const rights = { inHandler: "Describe on the cluster, only for its authorized operations" };
  return handlerFor(
    APIS.describeCluster,
    rights,
    (request, { apiVersion, listenerName, access }) => {
      const error = checkEndpointType(request, apiVersion);
      if (error !== null) {
        return {
          throttleTimeMs: 0,
          errorCode: errorCode(error.name),
          errorMessage: error.message,
          clusterId: "",
          brokers: [],
        };
      }
      const { image } = dependencies.metadata;
      return {
        throttleTimeMs: 0,
        errorCode: errorCode("NONE"),
        errorMessage: null,
        endpointType: BROKER_ENDPOINT,
        clusterId: dependencies.clusterId,
        controllerId: controllerForClients(image, listenerName, dependencies.controllerChoice),
        brokers: brokersOf(image, listenerName, request.includeFencedBrokers),
        clusterAuthorizedOperations: request.includeClusterAuthorizedOperations
          ? access.authorizedOperations("Cluster")
          : AUTHORIZED_OPERATIONS_OMITTED,
      };
    },
  );
}

function checkEndpointType(
  { endpointType }: DescribeClusterRequest,
  apiVersion: number,
): ApiError | null {
  if (endpointType === BROKER_ENDPOINT) return null;
  if (endpointType === CONTROLLER_ENDPOINT) {
    return apiError(
      apiVersion === 0 ? "INVALID_REQUEST" : "MISMATCHED_ENDPOINT_TYPE",
      "The request was sent to an endpoint of type BROKER, but we wanted an endpoint of type CONTROLLER",
    );
  }
  return apiError(
    apiVersion === 0 ? "INVALID_REQUEST" : "UNSUPPORTED_ENDPOINT_TYPE",
    `Unsupported endpoint type ${endpointType}`,
  );
}

function brokersOf(
  image: MetadataImage,
  listenerName: string,
  areFencedIncluded: boolean,
): DescribeClusterResponse["brokers"] {
  return [...image.brokers.values()]
    .sort((a, b) => a.brokerId - b.brokerId)
    .flatMap((broker) => {
      const endPoint = endPointOf(broker, listenerName);
      if (endPoint === null) return [];
      if (!areFencedIncluded && !isReachableBy(broker, listenerName)) return [];
      const { brokerId, rack, isFenced } = broker;
      return [{ brokerId, host: endPoint.host, port: endPoint.port, rack, isFenced }];
    });
}
