import { errorCode } from "../../../protocol/errors/kafka-error.ts";
import { APIS } from "../../../protocol/apis.ts";
import type { ApiVersionsRequest } from "../../../protocol/messages/18-api-versions.ts";
import { type ApiHandler, handlerFor, type TypedApiHandler } from "../api-handler.ts";
import type { FeatureRange } from "../../metadata/image.ts";
import { PUBLIC } from "../authorization.ts";

// ApiVersions, versions 0-5: lists the supported APIs and the cluster's features. The dispatcher
// responds to newer versions itself, in version 0.
//
// - v3: client software name and version (KIP-511), features (KIP-584)
// - v4: a supported feature's min level may be 0 (KAFKA-17011)
// - v5: the cluster id and node id that the client expects (KIP-1242)

/**
 * The cluster's finalized feature levels. `epoch` is the metadata log offset at which they were
 * read.
 */
export interface FinalizedFeatures {
  readonly epoch: number;
  readonly levels: ReadonlyMap<string, number>;
}

export interface ApiVersionsDependencies {
  /** The handlers of all other APIs, whose version ranges are advertised. */
  readonly handlers: readonly ApiHandler[];
  readonly supportedFeatures: readonly FeatureRange[];
  finalizedFeatures(): FinalizedFeatures;
  readonly clusterId: string;
  readonly nodeId: number;
}

/** Kafka's pattern for a valid client software name or version. */
const SOFTWARE_PATTERN = /^[a-zA-Z0-9](?:[a-zA-Z0-9\-.]*[a-zA-Z0-9])?$/;

/** Creates the ApiVersions handler. */
export function apiVersionsHandler(
  dependencies: ApiVersionsDependencies,
): TypedApiHandler<typeof APIS.apiVersions.request, typeof APIS.apiVersions.response> {
  const { apiVersions } = APIS;
  const apiKeys = [
    ...dependencies.handlers.map(advertise),
    advertise({ ...apiVersions, api: apiVersions }),
  ];
  apiKeys.sort((a, b) => a.apiKey - b.apiKey);
  return handlerFor(apiVersions, PUBLIC, (request, { apiVersion }) => {
    if (apiVersion >= 3 && !hasValidSoftwareInfo(request)) {
      return { errorCode: errorCode("INVALID_REQUEST"), apiKeys: [] };
    }
    if (isMisrouted(request, dependencies)) {
      return { errorCode: errorCode("REBOOTSTRAP_REQUIRED"), apiKeys: [] };
    }
    const { epoch, levels } = dependencies.finalizedFeatures();
    return {
      errorCode: errorCode("NONE"),
      apiKeys,
      supportedFeatures: dependencies.supportedFeatures.filter(
        // Java clients before 3.9 reject a feature whose min level is 0.
        ({ minVersion }) => apiVersion >= 4 || minVersion > 0,
      ),
      finalizedFeaturesEpoch: epoch,
      finalizedFeatures: [...levels]
        .filter(([, level]) => level > 0)
        .map(([name, level]) => ({ name, maxVersionLevel: level, minVersionLevel: level })),
    };
  });
}

function advertise({
  api,
  minVersion,
  maxVersion,
}: Pick<ApiHandler, "api" | "minVersion" | "maxVersion">) {
  // Produce is advertised from v0 although only v3 and later are served. If v0 is missing,
  // librdkafka up to 2.11.0 silently disables compression (KAFKA-18659).
  return { apiKey: api.key, minVersion: api.key === APIS.produce.key ? 0 : minVersion, maxVersion };
}

function hasValidSoftwareInfo(request: ApiVersionsRequest): boolean {
  return (
    SOFTWARE_PATTERN.test(request.clientSoftwareName) &&
    SOFTWARE_PATTERN.test(request.clientSoftwareVersion)
  );
}

/**
 * Whether the client expected another cluster or node, because this address was reassigned after
 * the client learned it.
 */
function isMisrouted(request: ApiVersionsRequest, own: ApiVersionsDependencies): boolean {
  return (
    (request.clusterId !== null && request.clusterId !== own.clusterId) ||
    (request.nodeId >= 0 && request.nodeId !== own.nodeId)
  );
}
