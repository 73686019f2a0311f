import { createHash, createPrivateKey, type KeyObject, X509Certificate } from "node:crypto";
import forge from "node-forge";
import { must } from "../../../base/assert.ts";
import { ConfigError } from "../../config/error.ts";
import type { TLS_STORE_KEYS } from "../../config/keys-tls.ts";
import { readStoreFile, type TlsConfig } from "../../config/tls.ts";

// Loads keystores and truststores: PEM, inline or in a file (KIP-651), and PKCS12. The content
// decides the format, because keytool writes PKCS12 into files that are named and configured as JKS.

/** A private key and its certificate. */
export interface Keystore {
  readonly privateKey: KeyObject;
  readonly certificate: X509Certificate;
  /** The certificate's issuer, that one's issuer and so on, as far as the store has them. */
  readonly issuers: readonly X509Certificate[];
}

/** The configs that locate and unlock the stores of a listener or a client. */
type StoreConfig = Pick<TlsConfig, Exclude<keyof typeof TLS_STORE_KEYS, `${string}.type`>>;

interface StoreEntries {
  readonly keys: readonly KeyObject[];
  readonly certificates: readonly X509Certificate[];
}

/** The first four bytes of Java's own formats, JKS and JCEKS. */
const JAVA_STORE_MAGICS = ["feedfeed", "cececece"];
const DER_SEQUENCE = 0x30;
const PEM_BLOCK = /-----BEGIN ([A-Z ]+)-----([A-Za-z0-9+/=\s]*)-----END \1-----/g;

/**
 * The PKCS12 stores decoded recently, by a hash of content and password. Deriving a store's keys blocks
 * the event loop for tenths of a second, and a reload reads a store to validate it and to apply it.
 */
const decodedStores = new Map<string, StoreEntries>();
const MAX_DECODED_STORES = 8;

/** Loads the first key that has a certificate. Throws ConfigError. */
export function loadKeystore(config: StoreConfig): Keystore {
  const { keys, certificates } = keystoreEntries(config);
  for (const privateKey of keys) {
    const certificate = certificates.find((each) => each.checkPrivateKey(privateKey));
    if (certificate === undefined) continue;
    return { privateKey, certificate, issuers: issuersOf(certificate, certificates) };
  }
  throw new ConfigError(
    `The keystore has no private key with a matching certificate (keys: ${keys.length}, ` +
      `certificates: ${certificates.length}).`,
  );
}

/** Loads the trusted certificates, of which there is at least one. Throws ConfigError. */
export function loadTruststore(config: StoreConfig): readonly X509Certificate[] {
  const { keys, certificates } = truststoreEntries(config);
  // If a keystore doubles as the truststore, Java does not trust the issuers in a key's chain unless
  // they are also entries of their own. The issuer might be a public CA.
  const chained = certificates
    .filter((certificate) => keys.some((key) => certificate.checkPrivateKey(key)))
    .flatMap((certificate) => issuersOf(certificate, certificates));
  const trusted = certificates.filter((certificate) => !chained.includes(certificate));
  if (trusted.length === 0) throw new ConfigError("The truststore contains no certificate.");
  return trusted;
}

/** Returns the key and the certificate chain as Node's TLS options take them. */
export function pemOf({ privateKey, certificate, issuers }: Keystore): {
  key: string;
  cert: string;
} {
  const key = privateKey.export({ type: "pkcs8", format: "pem" });
  return { key, cert: [certificate, ...issuers].join("") };
}

function keystoreEntries(config: StoreConfig): StoreEntries {
  const path = config["ssl.keystore.location"];
  const key = config["ssl.keystore.key"];
  const chain = config["ssl.keystore.certificate.chain"];
  const fromPem = (text: string): StoreEntries => ({
    keys: pemKeys(text, config["ssl.key.password"]),
    certificates: pemCertificates(text),
  });
  if (path !== null && (key ?? chain) === null) {
    return readStore("keystore", path, config["ssl.keystore.password"], fromPem);
  }
  if (path === null && key !== null && chain !== null) return fromPem(key + chain);
  throw new ConfigError(
    `${path === null ? "No keystore is" : "Two keystores are"} configured. Set either ` +
      "ssl.keystore.location, or ssl.keystore.key and ssl.keystore.certificate.chain.",
  );
}

function truststoreEntries(config: StoreConfig): StoreEntries {
  const path = config["ssl.truststore.location"];
  const inline = config["ssl.truststore.certificates"];
  const fromPem = (text: string): StoreEntries => ({
    keys: [],
    certificates: pemCertificates(text),
  });
  if (path !== null && inline === null) {
    return readStore("truststore", path, config["ssl.truststore.password"], fromPem);
  }
  if (path === null && inline !== null) return fromPem(inline);
  throw new ConfigError(
    `${path === null ? "No truststore is" : "Two truststores are"} configured. Set either ` +
      "ssl.truststore.location or ssl.truststore.certificates.",
  );
}

function readStore(
  kind: "keystore" | "truststore",
  path: string,
  password: string | null,
  fromPem: (text: string) => StoreEntries,
): StoreEntries {
  const key = `ssl.${kind}.location`;
  const bytes = readStoreFile(key, path);
  if (JAVA_STORE_MAGICS.includes(bytes.toString("hex", 0, 4))) {
    const converted = `${path.replace(/\.(jks|jceks)$/, "")}.p12`;
    throw new ConfigError(
      `${key}=${path} is in JKS format, which is not supported. Set ${key}=${converted} after ` +
        `converting it with: keytool -importkeystore -srckeystore "${path}" ` +
        `-destkeystore "${converted}" -deststoretype PKCS12`,
    );
  }
  if (bytes.includes("-----BEGIN ")) return fromPem(bytes.toString("latin1"));
  if (bytes[0] !== DER_SEQUENCE) throw new ConfigError(`${key}=${path} is neither PKCS12 nor PEM.`);
  try {
    return cachedPkcs12Entries(bytes, password ?? "");
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    throw new ConfigError(
      `Cannot load ${key}=${path} as PKCS12 (${reason}). Check the file and ssl.${kind}.password.`,
      { cause: error },
    );
  }
}

function cachedPkcs12Entries(bytes: Buffer, password: string): StoreEntries {
  const hash = createHash("sha256").update(JSON.stringify(password)).update(bytes).digest("hex");
  const cached = decodedStores.get(hash);
  if (cached !== undefined) return cached;
  const entries = pkcs12Entries(bytes, password);
  if (decodedStores.size === MAX_DECODED_STORES) decodedStores.clear();
  decodedStores.set(hash, entries);
  return entries;
}

/** node-forge parses RSA keys and certificates, and leaves those of other algorithms as ASN.1. */
function pkcs12Entries(bytes: Buffer, password: string): StoreEntries {
  const { asn1, pkcs12, pki } = forge;
  const derOf = (value: forge.asn1.Asn1) => Buffer.from(asn1.toDer(value).getBytes(), "latin1");
  const store = pkcs12.pkcs12FromAsn1(asn1.fromDer(bytes.toString("latin1")), password);
  const keys = [];
  const certificates = [];
  for (const bag of store.safeContents.flatMap(({ safeBags }) => safeBags)) {
    if (bag.type === pki.oids["certBag"]) {
      const certificate = bag.cert ? encodeCertificate(bag.cert) : bag.asn1;
      certificates.push(new X509Certificate(derOf(certificate)));
    } else {
      const key = bag.key ? pki.wrapRsaPrivateKey(pki.privateKeyToAsn1(bag.key)) : bag.asn1;
      keys.push(createPrivateKey({ key: derOf(key), format: "der", type: "pkcs8" }));
    }
  }
  return { keys, certificates };
}

/**
 * Restores a certificate's original encoding. node-forge rewrites the parameters of RSASSA-PSS, which
 * invalidates the certificate, so the algorithm is copied from the signed part.
 */
function encodeCertificate({ tbsCertificate, signature }: forge.pki.Certificate): forge.asn1.Asn1 {
  const { Class, Type, create } = forge.asn1;
  const fields = Array.isArray(tbsCertificate.value) ? tbsCertificate.value : [];
  const algorithm = fields.find(({ type }) => type === Type.SEQUENCE);
  return create(Class.UNIVERSAL, Type.SEQUENCE, true, [
    tbsCertificate,
    must(algorithm, "a parsed certificate must have a signature algorithm"),
    create(Class.UNIVERSAL, Type.BITSTRING, false, `\0${String(signature)}`),
  ]);
}

function pemKeys(text: string, password: string | null): KeyObject[] {
  try {
    const passphrase = password ?? "";
    return pemBlocks(text, "PRIVATE KEY").map((key) => createPrivateKey({ key, passphrase }));
  } catch (error) {
    throw new ConfigError(
      "Cannot load the PEM private key. If it is encrypted, ssl.key.password must be its password.",
      { cause: error },
    );
  }
}

function pemCertificates(text: string): X509Certificate[] {
  try {
    return pemBlocks(text, "CERTIFICATE").map((block) => new X509Certificate(block));
  } catch (error) {
    throw new ConfigError("A PEM certificate is malformed.", { cause: error });
  }
}

/** Extracts PEM blocks, and restores the line breaks that a properties file has removed. */
function pemBlocks(text: string, labelSuffix: string): string[] {
  return [...text.matchAll(PEM_BLOCK)].flatMap(([, label = "", body = ""]) =>
    label.endsWith(labelSuffix)
      ? `-----BEGIN ${label}-----\n${body.replace(/\s/g, "")}\n-----END ${label}-----\n`
      : [],
  );
}

/** Builds a certificate's chain. A store may have it in any order, among unrelated certificates. */
function issuersOf(
  certificate: X509Certificate,
  candidates: readonly X509Certificate[],
): X509Certificate[] {
  const others = candidates.filter(({ raw }) => !raw.equals(certificate.raw));
  const issuer = others.find(
    (each) => each.subject === certificate.issuer && certificate.verify(each.publicKey),
  );
  return issuer === undefined ? [] : [issuer, ...issuersOf(issuer, others)];
}
