import { APIS } from "../../../protocol/apis.ts";
import { errorCode } from "../../../protocol/errors/kafka-error.ts";
import { UNEXPECTED_HANDSHAKE } from "../../security/sasl/session.ts";
import { type ApiHandler, handlerFor } from "../api-handler.ts";
import { PUBLIC } from "../authorization.ts";

// SaslHandshake, versions 0-1 (KIP-43): selects the mechanism of an authentication or a
// re-authentication (KIP-368). After version 0 the tokens follow as bare frames; see dispatch.ts.
//
// - v1: the tokens follow in SaslAuthenticate requests (KIP-152)

export function saslHandshakeHandler(): ApiHandler {
  return handlerFor(APIS.saslHandshake, PUBLIC, async ({ mechanism }, { sasl, apiVersion }) => {
    const { error, mechanisms } =
      (await sasl?.handshake(mechanism, { isRaw: apiVersion === 0 })) ?? UNEXPECTED_HANDSHAKE;
    return { errorCode: errorCode(error), mechanisms };
  });
}
