// The names in security.ts as values, for the schemas, the CLI and the console.
import type { AclOperation, CertificateKind, SaslMechanism } from "./security.ts";

export const SASL_MECHANISMS: readonly SaslMechanism[] = [
  "plain",
  "scram-sha-256",
  "scram-sha-512",
  "oauthbearer",
];

export const CERTIFICATE_KINDS: readonly CertificateKind[] = [
  "valid",
  "expired",
  "untrusted",
  "wrong-host",
];

export const ACL_OPERATIONS: readonly AclOperation[] = [
  "All",
  "Read",
  "Write",
  "Create",
  "Delete",
  "Alter",
  "Describe",
  "ClusterAction",
  "DescribeConfigs",
  "AlterConfigs",
  "IdempotentWrite",
];

/** The super user as which the supervisor, the audit and the console connect. */
export const SUPERVISOR_USER = "holdfast-supervisor";

/** The path of the OAuth 2.0 token endpoint on the control API's port. */
export const TOKEN_PATH = "/oauth/token";
