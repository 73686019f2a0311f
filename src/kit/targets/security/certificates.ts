// @peculiar/x509 needs this polyfill. It changes the global Reflect, so the library that runs in the
// user's process must not import this module.
import "reflect-metadata";
import { createPrivateKey, KeyObject, webcrypto } from "node:crypto";
import { isIP } from "node:net";
import { hostname } from "node:os";
import * as x509 from "@peculiar/x509";

/** Every Kafka client supports P-256, and its keys are generated in a millisecond, unlike RSA's. */
const ALGORITHM = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };
const DAY_MS = 86_400_000;
const VALIDITY_MS = 10 * 365 * DAY_MS;

/** The names under which clients may reach any broker for bootstrapping. */
export const LOCAL_HOSTS = ["localhost", "127.0.0.1", "::1", "host.docker.internal", hostname()];

/** A certificate and its unencrypted PKCS #8 private key, both in PEM. */
export interface Identity {
  readonly cert: string;
  readonly key: string;
}

export interface CertificateOptions {
  /** The distinguished name in the order of its encoding, such as `O=Shop, CN=alice`. */
  readonly subject: string;
  /** The host names and IP addresses for which a server may present the certificate. */
  readonly hosts?: readonly string[];
  /** Whether the certificate's validity ended yesterday. */
  readonly isExpired?: boolean;
}

/** Creates a self-signed certificate authority. */
export async function createAuthority(subject = "CN=Holdfast test CA"): Promise<Identity> {
  const keys = await generateKeys();
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    name: subject,
    keys,
    signingAlgorithm: ALGORITHM,
    ...validity(false),
    extensions: [
      new x509.BasicConstraintsExtension(true, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign, true),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  return identityOf(certificate, keys);
}

/** Creates a key, and a certificate for it that both a server and a client can present. */
export async function issueCertificate(
  authority: Identity,
  { subject, hosts = [], isExpired = false }: CertificateOptions,
): Promise<Identity> {
  const keys = await generateKeys();
  const issuer = new x509.X509Certificate(authority.cert);
  const issuerKey = createPrivateKey(authority.key).export({ type: "pkcs8", format: "der" });
  const names = hosts.map((value) => ({ type: isIP(value) === 0 ? "dns" : "ip", value }) as const);
  const { serverAuth, clientAuth } = x509.ExtendedKeyUsage;
  const certificate = await x509.X509CertificateGenerator.create({
    subject,
    issuer: issuer.subjectName,
    publicKey: keys.publicKey,
    signingKey: await webcrypto.subtle.importKey("pkcs8", issuerKey, ALGORITHM, false, ["sign"]),
    signingAlgorithm: ALGORITHM,
    ...validity(isExpired),
    extensions: [
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension([serverAuth, clientAuth]),
      // Python 3.13 rejects a certificate without this extension.
      await x509.AuthorityKeyIdentifierExtension.create(issuer.publicKey),
      ...(names.length === 0 ? [] : [new x509.SubjectAlternativeNameExtension(names)]),
    ],
  });
  return identityOf(certificate, keys);
}

function generateKeys(): Promise<webcrypto.CryptoKeyPair> {
  return webcrypto.subtle.generateKey(ALGORITHM, true, ["sign", "verify"]);
}

/** The validity starts in the past, because the clock of a container's virtual machine may lag. */
function validity(isExpired: boolean): { readonly notBefore: Date; readonly notAfter: Date } {
  const nowMs = Date.now();
  return {
    notBefore: new Date(nowMs - 2 * DAY_MS),
    notAfter: new Date(isExpired ? nowMs - DAY_MS : nowMs + VALIDITY_MS),
  };
}

function identityOf(certificate: x509.X509Certificate, keys: webcrypto.CryptoKeyPair): Identity {
  const key = KeyObject.from(keys.privateKey).export({ type: "pkcs8", format: "pem" });
  return { cert: `${certificate.toString("pem")}\n`, key };
}
