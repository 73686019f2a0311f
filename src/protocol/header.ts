import { type Api, apiByKey, requestHeaderVersion, responseHeaderVersion } from "./apis.ts";
import { codecFor } from "./codec/codec.ts";
import { FRAME_SIZE_BYTES } from "./frame.ts";
import { requestHeader, responseHeader } from "./messages/internal/headers.ts";
import { Reader } from "./codec/reader.ts";
import { type Encodable, includesVersion, type Message } from "./codec/schema.ts";
import { Writer } from "./codec/writer.ts";
import { MAX_RESPONSE_BYTES } from "./codec/limits.ts";

/** The header of a Kafka request, and the position where its body starts. */
export interface DecodedRequestHeader {
  readonly apiKey: number;
  readonly apiVersion: number;
  readonly correlationId: number;
  /**
   * The client id. Also null if the API key or version is unknown, in which case it is not parsed.
   */
  readonly clientId: string | null;
  /**
   * Position of the request body in the frame. For an unknown API key or version, the position
   * after the correlation id.
   */
  readonly bodyOffset: number;
}

/**
 * Decodes the header of a request frame that has no size prefix. For an unknown API key or version,
 * it still returns the key, version and correlation id, which an error response needs. Throws
 * ProtocolError.
 */
export function decodeRequestHeader(frame: Buffer): DecodedRequestHeader {
  const reader = new Reader(frame, "request header");
  const apiKey = reader.int16();
  const apiVersion = reader.int16();
  const correlationId = reader.int32();
  const api = apiByKey(apiKey);
  if (api === undefined || !includesVersion(api.request.versions, apiVersion)) {
    return { apiKey, apiVersion, correlationId, clientId: null, bodyOffset: reader.position };
  }
  // The client id keeps its int16 length even in header version 2, where tagged fields follow it
  // (KIP-482).
  const clientId = reader.nullableString();
  if (requestHeaderVersion(api, apiVersion) === 2) skipTags(reader);
  return { apiKey, apiVersion, correlationId, clientId, bodyOffset: reader.position };
}

/** Encodes a request header, for use by clients. */
export function encodeRequestHeader(
  writer: Writer,
  api: Api,
  apiVersion: number,
  client: { readonly correlationId: number; readonly clientId: string | null },
): void {
  codecFor(requestHeader, requestHeaderVersion(api, apiVersion)).encodeTo(writer, {
    requestApiKey: api.key,
    requestApiVersion: apiVersion,
    ...client,
  });
}

/** Decodes the header of a response frame that has no size prefix, for use by clients. */
export function decodeResponseHeader(
  frame: Buffer,
  api: Api,
  apiVersion: number,
): { readonly correlationId: number; readonly bodyOffset: number } {
  const reader = new Reader(frame, "response header");
  const correlationId = reader.int32();
  if (responseHeaderVersion(api, apiVersion) === 1) skipTags(reader);
  return { correlationId, bodyOffset: reader.position };
}

/** Encodes a response header in the header version that the API version requires. */
export function encodeResponseHeader(
  writer: Writer,
  api: Api,
  apiVersion: number,
  correlationId: number,
): void {
  codecFor(responseHeader, responseHeaderVersion(api, apiVersion)).encodeTo(writer, {
    correlationId,
  });
}

/** Encodes a complete request frame, including its size prefix, as chunks to write to a socket. */
export function encodeRequestFrame<Req extends Message>(
  api: Api<Req>,
  apiVersion: number,
  client: { readonly correlationId: number; readonly clientId: string | null },
  body: Encodable<Req>,
): Buffer[] {
  return encodeFrame((writer) => {
    encodeRequestHeader(writer, api, apiVersion, client);
    codecFor(api.request, apiVersion).encodeTo(writer, body);
  });
}

/**
 * Encodes a complete response frame, including its size prefix, as chunks to write to a socket.
 * Large record batches are not copied. Throws ProtocolError "too-large" beyond MAX_RESPONSE_BYTES.
 */
export function encodeResponseFrame<Res extends Message>(
  api: Api<Message, Res>,
  apiVersion: number,
  correlationId: number,
  body: Encodable<Res>,
): Buffer[] {
  return encodeFrame((writer) => {
    encodeResponseHeader(writer, api, apiVersion, correlationId);
    codecFor(api.response, apiVersion).encodeTo(writer, body);
  }, MAX_RESPONSE_BYTES);
}

function encodeFrame(write: (writer: Writer) => void, maxBytes?: number): Buffer[] {
  const writer = new Writer(maxBytes);
  writer.int32(0);
  write(writer);
  writer.int32At(0, writer.length - FRAME_SIZE_BYTES);
  return writer.finish();
}

function skipTags(reader: Reader): void {
  for (let count = reader.tagCount(); count > 0; count -= 1) {
    reader.uvarint();
    const outerEnd = reader.enterTag();
    reader.position = reader.end;
    reader.leaveTag(outerEnd);
  }
}
