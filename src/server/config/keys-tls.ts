import { boolean, list, oneOf, optionalString, password, perBroker, string } from "./spec.ts";

const STORE_TYPE_DOC =
  "Accepted for compatibility with Kafka. The format, PKCS12 or PEM, is detected from the file's content.";

/** The configs of the keystore and the truststore, which a client listener can reload. */
export const TLS_STORE_KEYS = {
  "ssl.keystore.type": perBroker(string("JKS", STORE_TYPE_DOC)),
  "ssl.keystore.location": perBroker(
    optionalString(
      "The path of a PKCS12 or PEM file with this node's private key and certificate chain.",
    ),
  ),
  "ssl.keystore.password": perBroker(password("The password of a PKCS12 keystore and of its key.")),
  "ssl.keystore.key": perBroker(
    password("This node's private key in PEM format, as an alternative to ssl.keystore.location."),
  ),
  "ssl.keystore.certificate.chain": perBroker(
    password(
      "This node's certificate chain in PEM format, as an alternative to ssl.keystore.location.",
    ),
  ),
  "ssl.key.password": perBroker(password("The password of an encrypted PEM private key.")),
  "ssl.truststore.type": perBroker(string("JKS", STORE_TYPE_DOC)),
  "ssl.truststore.location": perBroker(
    optionalString("The path of a PKCS12 or PEM file with the trusted CA certificates."),
  ),
  "ssl.truststore.password": perBroker(password("The password of a PKCS12 truststore.")),
  "ssl.truststore.certificates": perBroker(
    password(
      "The trusted CA certificates in PEM format, as an alternative to ssl.truststore.location.",
    ),
  ),
} as const;

/** The configs of SSL and SASL_SSL listeners. `listener.name.<name>.<key>` overrides each of them. */
export const TLS_KEYS = {
  ...TLS_STORE_KEYS,
  "ssl.client.auth": perBroker(
    oneOf(
      "none",
      ["required", "requested", "none"],
      "Whether clients must, may or do not present a certificate. On a SASL_SSL listener it applies only with the listener's prefix (KIP-684). Nodes always require each other's certificates.",
    ),
  ),
  "ssl.principal.mapping.rules": string(
    "DEFAULT",
    "The rules that map the subject of a client certificate to a principal name: a comma-separated list of RULE:pattern/replacement/[LU] and DEFAULT.",
  ),
  "ssl.enabled.protocols": perBroker(
    list("TLSv1.2,TLSv1.3", "The TLS versions for clients. Versions before 1.2 are never enabled."),
  ),
  "ssl.cipher.suites": perBroker(
    list("", "The cipher suites for clients, by their Java names. Empty means Node's defaults."),
  ),
  "ssl.allow.dn.changes": boolean(
    false,
    "Whether a reloaded keystore may have a certificate with a different subject.",
  ),
  "ssl.allow.san.changes": boolean(
    false,
    "Whether a reloaded keystore may lack subject alternative names of the current certificate.",
  ),
} as const;
