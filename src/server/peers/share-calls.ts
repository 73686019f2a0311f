import {
  array,
  bytes,
  int16,
  int32,
  int64,
  int8,
  message,
  string,
  struct,
  uuid,
} from "../../protocol/codec/schema.ts";
import { errorName, KafkaError } from "../../protocol/errors/kafka-error.ts";
import { stateBatch } from "../../protocol/messages/internal/share-state.ts";
import { APPEND_TIMEOUT_MS, type AppendDeadLetters } from "../share/dead-letters/appender.ts";
import { NO_STATE, type ServeStateRequest, STATE_OPERATIONS } from "../share/state/requests.ts";
import { type CallService, respond, unsupportedCall } from "./calls.ts";

/** The gRPC method of the stream that carries the requests of share groups between brokers. */
export const SHARES_SERVICE = "holdfast.Shares/Exchange";

/** The requests that one broker sends to another for a share group. They reject with KafkaError. */
export interface SharePeer {
  readonly serveStateRequest: ServeStateRequest;
  readonly appendDeadLetters: AppendDeadLetters;
}

// These messages are not Kafka's APIs 83 to 87. Each names one partition, because the stream already
// batches the calls of one event loop tick.

const VERSIONS = { versions: "0", flexible: "0+" } as const;
const partition = { topicId: uuid(), partitionIndex: int32() };
const state = struct({
  stateEpoch: int32(),
  leaderEpoch: int32(),
  startOffset: int64(),
  deliveryCompleteCount: int32(),
  batches: array(stateBatch),
});
const outcome = { errorCode: int16(), errorMessage: string() };

/** The calls of the service. `operation` is an index into STATE_OPERATIONS. */
export const SHARE_APIS = {
  state: {
    key: 0,
    request: message("ShareStateRequest", VERSIONS, {
      operation: int8(),
      key: struct({ groupId: string(), ...partition }),
      state,
    }),
    response: message("ShareStateResponse", VERSIONS, { ...outcome, state }),
  },
  deadLetters: {
    key: 1,
    request: message("DeadLettersRequest", VERSIONS, { ...partition, batch: bytes() }),
    response: message("DeadLettersResponse", VERSIONS, outcome),
  },
};

const SUCCESS = { errorCode: 0, errorMessage: "" };

/** Carries the requests of a SharePeer, and their errors. */
export const SHARE_CALLS: CallService<SharePeer> = {
  method: SHARES_SERVICE,
  timeoutMs: APPEND_TIMEOUT_MS + 5_000,
  remote: (send) => ({
    async serveStateRequest(request) {
      const operation = STATE_OPERATIONS.indexOf(request.kind);
      const response = await send(SHARE_APIS.state, 0, { ...request, operation });
      throwIfFailed(response);
      return response.state;
    },
    async appendDeadLetters(request) {
      throwIfFailed(await send(SHARE_APIS.deadLetters, 0, request));
    },
  }),
  execute(local, call) {
    if (call.apiKey === SHARE_APIS.deadLetters.key) {
      return respond(SHARE_APIS.deadLetters, call, (request) =>
        local.appendDeadLetters(request).then(() => SUCCESS, failureOf),
      );
    }
    if (call.apiKey !== SHARE_APIS.state.key) throw unsupportedCall(call);
    return respond(SHARE_APIS.state, call, ({ operation, ...request }) => {
      const kind = STATE_OPERATIONS[operation];
      if (kind === undefined) throw unsupportedCall(call);
      return local.serveStateRequest({ kind, ...request }).then(
        (result) => ({ ...SUCCESS, state: result }),
        (error: unknown) => ({ ...failureOf(error), state: NO_STATE }),
      );
    });
  },
};

function failureOf(error: unknown): typeof SUCCESS {
  if (!(error instanceof KafkaError)) throw error;
  return { errorCode: error.code, errorMessage: error.message };
}

function throwIfFailed({ errorCode, errorMessage }: typeof SUCCESS): void {
  if (errorCode !== 0) throw new KafkaError(errorName(errorCode), errorMessage);
}
