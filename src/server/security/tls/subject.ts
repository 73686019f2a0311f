import type { X509Certificate } from "node:crypto";
import forge from "node-forge";
import { must } from "../../../base/assert.ts";

type Asn1 = forge.asn1.Asn1;
const { asn1 } = forge;

/** The attributes that have a keyword in RFC 2253, by OID. The email address is not among them. */
const KEYWORDS: Readonly<Record<string, string>> = {
  "2.5.4.3": "CN",
  "2.5.4.6": "C",
  "2.5.4.7": "L",
  "2.5.4.8": "ST",
  "2.5.4.9": "STREET",
  "2.5.4.10": "O",
  "2.5.4.11": "OU",
  "0.9.2342.19200300.100.1.1": "UID",
  "0.9.2342.19200300.100.1.25": "DC",
};

/** The ASN.1 tags of UTF8String, PrintableString, T61String, IA5String and BMPString. */
const STRING_TAGS: ReadonlySet<number> = new Set([12, 19, 20, 22, 30]);

/**
 * Returns a certificate's subject as Java's `X500Principal.getName()` prints it, which is the form
 * that ACLs and mapping rules are written for. Node's `subject` differs in order, keywords and
 * escapes. Throws if the certificate is not valid DER.
 */
export function subjectOf(certificate: X509Certificate): string {
  const [signed] = childrenOf(asn1.fromDer(certificate.raw.toString("latin1")));
  // Without the optional version, the fields are: serial, algorithm, issuer, validity, subject.
  const fields = childrenOf(signed).filter(({ tagClass }) => tagClass === asn1.Class.UNIVERSAL);
  return childrenOf(fields[4])
    .map((relativeName) => childrenOf(relativeName).map(formatAttribute).join("+"))
    .reverse()
    .join(",");
}

function formatAttribute(attribute: Asn1): string {
  const [type, maybeValue] = childrenOf(attribute);
  const value = must(maybeValue, "an attribute must have a value");
  const oid = asn1.derToOid(contentOf(type));
  const keyword = KEYWORDS[oid];
  if (keyword === undefined || !STRING_TAGS.has(value.type)) {
    return `${keyword ?? oid}=#${asn1.toDer(value).toHex()}`;
  }
  // node-forge has decoded a BMPString already. Other contents have one character per byte.
  const content = contentOf(value);
  const text = value.type === asn1.Type.UTF8 ? Buffer.from(content, "latin1").toString() : content;
  const escaped = text
    .replace(/[,=+<>#;"\\]/g, "\\$&")
    .replace(/^[ \r]+|[ \r]+$/g, (blanks) => blanks.replace(/[ \r]/g, "\\$&"))
    .replaceAll("\0", "\\00");
  return `${keyword}=${escaped}`;
}

function childrenOf(node: Asn1 | undefined): readonly Asn1[] {
  if (!Array.isArray(node?.value)) throw new Error("Expected a constructed ASN.1 value");
  return node.value;
}

function contentOf(node: Asn1 | undefined): string {
  if (typeof node?.value !== "string") throw new Error("Expected a primitive ASN.1 value");
  return node.value;
}
