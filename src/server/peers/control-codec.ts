import { type ErrorName, errorNamed } from "../../protocol/errors/kafka-error.ts";
import type { LeaderAndEpoch } from "../../raft/raft-client.ts";
import type { ControllerResponse, ControllerRequest } from "../controller/apis.ts";
import * as wire from "./control.generated.ts";

/** The gRPC method of the stream from a broker to the active controller (control.proto). */
export const CONTROL_SERVICE = "holdfast.Control/Exchange";

/** A request from a broker to the active controller. */
export interface ControlRequest extends ControllerRequest {
  readonly correlationId: number;
  /** The sender's broker epoch, or null if it is not a registered broker. */
  readonly brokerEpoch: number | null;
}

/** The response to the `ControlRequest` with the same correlation id. */
export interface ControlResponse {
  readonly correlationId: number;
  readonly outcome:
    | { readonly kind: "success"; readonly response: ControllerResponse }
    | {
        readonly kind: "error";
        readonly error: ErrorName;
        readonly message: string;
        /** The quorum leader, as far as the responding node knows. */
        readonly leader: LeaderAndEpoch;
      };
}

/** A response in which every field has its default value. */
const EMPTY_RESPONSE: wire.ControlResponse = {
  correlationId: 0,
  error: "",
  errorMessage: "",
  body: Buffer.alloc(0),
  leaderEpoch: 0,
};

/** Encodes a request to the active controller. */
export function encodeControlRequest(request: ControlRequest): Buffer {
  return wire.ControlRequest.encode(request);
}

/** Decodes a request. Its body shares memory with the input. Throws ProtobufError. */
export function decodeControlRequest(bytes: Buffer): ControlRequest {
  const request = wire.ControlRequest.decode(bytes);
  return { ...request, brokerEpoch: request.brokerEpoch ?? null };
}

/** Encodes a response to a broker. */
export function encodeControlResponse({ correlationId, outcome }: ControlResponse): Buffer {
  const fields =
    outcome.kind === "success"
      ? { lastOffset: outcome.response.lastOffset, body: outcome.response.body }
      : {
          error: outcome.error,
          errorMessage: outcome.message,
          leaderId: outcome.leader.leaderId,
          leaderEpoch: outcome.leader.leaderEpoch,
        };
  return wire.ControlResponse.encode({ ...EMPTY_RESPONSE, correlationId, ...fields });
}

/** Decodes a response. Its body shares memory with the input. Throws ProtobufError. */
export function decodeControlResponse(bytes: Buffer): ControlResponse {
  const response = wire.ControlResponse.decode(bytes);
  const { correlationId, error, errorMessage: message } = response;
  if (error === "") {
    const result = { lastOffset: response.lastOffset ?? null, body: response.body };
    return { correlationId, outcome: { kind: "success", response: result } };
  }
  const leader = { leaderId: response.leaderId ?? null, leaderEpoch: response.leaderEpoch };
  return { correlationId, outcome: { kind: "error", error: errorNamed(error), message, leader } };
}
