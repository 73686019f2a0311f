import type { Address } from "../../../base/address.ts";
import { type Api, apiByKey, APIS } from "../../../protocol/apis.ts";
import { codecFor } from "../../../protocol/codec/codec.ts";
import { includesVersion } from "../../../protocol/codec/schema.ts";
import { ProtocolError } from "../../../protocol/errors/kafka-error.ts";
import { FRAME_SIZE_BYTES, FrameDecoder } from "../../../protocol/frame.ts";
import {
  decodeRequestHeader,
  decodeResponseHeader,
  encodeResponseFrame,
} from "../../../protocol/header.ts";
import type { RelayedConnection, Stream } from "../tcp-relay.ts";
import { BROKER_LISTS, brokersIn, withAddresses } from "./addresses.ts";

/** The default of `socket.request.max.bytes`, which is also about twice that of `fetch.max.bytes`. */
const MAX_FRAME_BYTES = 100 * 1024 ** 2;

/**
 * Advertises the brokers at other addresses to the client of one plaintext connection, as a second listener would.
 * Only responses that name a broker change. Like a broker, it disconnects a client whose request is malformed.
 */
export function advertiseOn(
  connection: RelayedConnection,
  addressOf: (nodeId: number) => Address,
): void {
  /** The requests in flight whose responses may name a broker, by correlation id. */
  const inFlight = new Map<number, { api: Api; apiVersion: number }>();
  mapFrames(connection, connection.requests, (frame) => {
    const { apiKey, apiVersion, correlationId, bodyOffset } = decodeRequestHeader(frame);
    const api = apiByKey(apiKey);
    if (api !== undefined && mayGetAddresses(api, apiVersion, frame.subarray(bodyOffset)))
      inFlight.set(correlationId, { api, apiVersion });
    return withSize(frame);
  });
  mapFrames(connection, connection.responses, (frame) => {
    const request = inFlight.get(frame.readInt32BE(0));
    if (request === undefined) return withSize(frame);
    const { api, apiVersion } = request;
    const { correlationId, bodyOffset } = decodeResponseHeader(frame, api, apiVersion);
    inFlight.delete(correlationId);
    const response = codecFor(api.response, apiVersion).decode(frame, bodyOffset);
    if (brokersIn(api, response).length === 0) return withSize(frame);
    const changed = withAddresses(api, response, addressOf);
    return encodeResponseFrame(api, apiVersion, correlationId, changed);
  });
}

function mayGetAddresses(api: Api, apiVersion: number, body: Buffer): boolean {
  if (!BROKER_LISTS.has(api) || !includesVersion(api.request.versions, apiVersion)) return false;
  // With acks=0, there is no response.
  return (
    api !== APIS.produce || codecFor(APIS.produce.request, apiVersion).decodePrefix(body).acks !== 0
  );
}

function mapFrames(
  connection: RelayedConnection,
  stream: Stream,
  map: (frame: Buffer) => readonly Buffer[],
): void {
  const decoder = new FrameDecoder(MAX_FRAME_BYTES);
  stream.intercept((segment) => {
    try {
      if (typeof segment === "string") stream.push(segment);
      else for (const frame of decoder.push(segment)) stream.push(Buffer.concat(map(frame)));
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      connection.reset();
    }
  });
}

function withSize(frame: Buffer): Buffer[] {
  const size = Buffer.allocUnsafe(FRAME_SIZE_BYTES);
  size.writeInt32BE(frame.length);
  return [size, frame];
}
