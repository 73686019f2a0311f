import { type Api, apiByKey, APIS } from "../../../protocol/apis.ts";
import { errorCode } from "../../../protocol/errors/kafka-error.ts";
import { encodeResponseFrame } from "../../../protocol/header.ts";
import type { ApiVersionsResponse } from "../../../protocol/messages/18-api-versions.ts";

export const UNSUPPORTED_VERSION = errorCode("UNSUPPORTED_VERSION");

/**
 * Returns the API of a request that the proxy relays. It relays only what it has a schema for: anything
 * else could name a broker, or move records past the ledger, as streams groups would.
 */
export function relayedApi(apiKey: number, apiVersion: number): Api | undefined {
  const api = apiByKey(apiKey);
  return api && apiVersion >= api.minVersion && apiVersion <= api.maxVersion ? api : undefined;
}

/** Limits a broker's ApiVersions response to the APIs and versions that the proxy relays. */
export function limitApiVersions(response: ApiVersionsResponse): ApiVersionsResponse {
  const apiKeys = response.apiKeys.flatMap((offered) => {
    const api = apiByKey(offered.apiKey);
    if (api === undefined) return [];
    const minVersion = Math.max(offered.minVersion, api.minVersion);
    const maxVersion = Math.min(offered.maxVersion, api.maxVersion);
    if (minVersion > maxVersion) return [];
    // If Produce v0 is missing, librdkafka up to 2.11.0 silently disables compression (KAFKA-18659).
    if (api === APIS.produce) return { ...offered, maxVersion };
    return { ...offered, minVersion, maxVersion };
  });
  return { ...response, apiKeys };
}

/** Encodes the response to an ApiVersions request that is too new, which makes the client retry (KIP-511). */
export function unsupportedApiVersions(correlationId: number): Buffer[] {
  const { key: apiKey, minVersion, maxVersion } = APIS.apiVersions;
  return encodeResponseFrame(APIS.apiVersions, 0, correlationId, {
    errorCode: UNSUPPORTED_VERSION,
    apiKeys: [{ apiKey, minVersion, maxVersion }],
  });
}
