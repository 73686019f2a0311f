import { APIS } from "../../../protocol/apis.ts";
import { errorCode } from "../../../protocol/errors/kafka-error.ts";
import { UNEXPECTED_TOKEN } from "../../security/sasl/session.ts";
import { type ApiHandler, handlerFor } from "../api-handler.ts";
import { PUBLIC } from "../authorization.ts";

// SaslAuthenticate, versions 0-2 (KIP-152): carries one token of a SASL exchange in each direction.
// The connection closes after SASL_AUTHENTICATION_FAILED.
//
// - v1: the session lifetime (KIP-368)
// - v2: flexible encoding

export function saslAuthenticateHandler(): ApiHandler {
  return handlerFor(APIS.saslAuthenticate, PUBLIC, async ({ authBytes }, { sasl }) => {
    const result = (await sasl?.authenticate(authBytes)) ?? UNEXPECTED_TOKEN;
    if (result.kind === "rejected") {
      const { error, message } = result;
      return { errorCode: errorCode(error), errorMessage: message, authBytes: Buffer.alloc(0) };
    }
    return {
      errorCode: errorCode("NONE"),
      errorMessage: "",
      authBytes: result.token,
      sessionLifetimeMs: BigInt(result.sessionLifetimeMs),
    };
  });
}
