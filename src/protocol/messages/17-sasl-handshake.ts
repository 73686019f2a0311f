import { array, int16, request, response, string } from "../codec/schema.ts";

/** Kafka's SaslHandshakeRequest. */
export const saslHandshakeRequest = request(
  "SaslHandshake",
  17,
  { versions: "0-1" },
  { mechanism: string() },
);

/** Kafka's SaslHandshakeResponse. */
export const saslHandshakeResponse = response(
  "SaslHandshake",
  17,
  { versions: "0-1" },
  { errorCode: int16(), mechanisms: array(string()) },
);
