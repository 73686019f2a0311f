import { codecFor } from "../../protocol/codec/codec.ts";
import { bool, bytes, int16, request, string } from "../../protocol/codec/schema.ts";
import type { AclSubject } from "../security/acl/rules.ts";

/** A request for the active controller: a Kafka request body with its API key and version. */
interface EncodedRequest {
  readonly apiKey: number;
  readonly apiVersion: number;
  readonly body: Buffer;
}

/**
 * Max bytes of a forwarded request, and of its response. Both share a stream with the broker's
 * heartbeats, so a message that stalls or breaks that stream gets the broker fenced.
 */
export const MAX_FORWARDED_BYTES = 16 * 1024 * 1024;

/** The API key of Kafka's Envelope (KIP-590), which has the same purpose but other fields. */
const ENVELOPE_KEY = 58;

const ENVELOPE = request(
  "Envelope",
  ENVELOPE_KEY,
  { versions: "0", flexible: "0+" },
  {
    principal: string(),
    host: string(),
    isAllowedIfNoAclFound: bool(),
    apiKey: int16(),
    apiVersion: int16(),
    body: bytes(),
  },
);

/**
 * Wraps a forwarded request together with its client, if ACLs apply to that client. A controller too
 * old to enforce ACLs rejects the unknown API key, whereas it would ignore an additional field.
 */
export function toEnvelope(inner: EncodedRequest, subject: AclSubject | null): EncodedRequest {
  if (subject === null) return inner;
  const body = codecFor(ENVELOPE, 0).encode({ ...subject, ...inner });
  return { apiKey: ENVELOPE_KEY, apiVersion: 0, body };
}

/** Reverses `toEnvelope`. Throws ProtocolError if the envelope is malformed. */
export function fromEnvelope(
  outer: EncodedRequest,
): EncodedRequest & { readonly subject: AclSubject | null } {
  if (outer.apiKey !== ENVELOPE_KEY) return { subject: null, ...outer };
  const envelope = codecFor(ENVELOPE, outer.apiVersion).decode(outer.body);
  const { apiKey, apiVersion, body, ...subject } = envelope;
  return { apiKey, apiVersion, body, subject };
}
