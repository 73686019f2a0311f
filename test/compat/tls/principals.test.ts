import { X509Certificate } from "node:crypto";
import forge from "node-forge";
import { expect, test } from "vitest";
import { createAuthority } from "../../../src/kit/targets/security/certificates.ts";
import { parseMappingRules } from "../../../src/server/security/tls/principal-mapper.ts";
import { subjectOf } from "../../../src/server/security/tls/subject.ts";
import { fc } from "../../support/fast-check.ts";
import { kafkaTool } from "../../support/java.ts";

type Asn1 = forge.asn1.Asn1;
const { asn1 } = forge;
const { Type } = asn1;

const RULES = [
  "DEFAULT",
  "RULE:^CN=(.*?),OU=(.*?)$/$1@$2/L, RULE:^.*[Cc][Nn]=([a-zA-Z0-9.]*).*$/$1/U,DEFAULT",
  "RULE:CN=(.*?)/<$1>/",
  "RULE:(.*)/$1$4$12/,,",
  String.raw`RULE:(?i)^cn\=(?<name>[^,\-]{1,9}).*/$0\/\$` + "${name}/",
  String.raw`RULE:^.*\\,.*$/comma/,RULE:^.*\/.*$/slash/U`,
];

const OIDS = [
  ...[3, 3, 3, 4, 5, 6, 7, 8, 9, 10, 11, 11, 12].map((arc) => `2.5.4.${arc}`),
  ...["0.9.2342.19200300.100.1.1", "0.9.2342.19200300.100.1.25", "1.2.840.113549.1.9.1"],
];

const node = (type: forge.asn1.Type, value: string | Asn1[]) =>
  asn1.create(asn1.Class.UNIVERSAL, type, Array.isArray(value), value);
const textOf = (characters: string) =>
  fc.string({ unit: fc.constantFrom(...Array.from(characters)), minLength: 1, maxLength: 6 });

const VALUES = fc.oneof(
  textOf('aB1  ,=+<>#;"\\/$\0\réÜ日😀').map((text) => node(Type.UTF8, forge.util.encodeUtf8(text))),
  textOf("aB1 ,=+/.-").map((text) => node(Type.PRINTABLESTRING, text)),
  textOf("aB1@.").map((text) => node(Type.IA5STRING, text)),
);
const ATTRIBUTES = fc
  .tuple(fc.constantFrom(...OIDS), VALUES)
  .map(([oid, value]) =>
    node(Type.SEQUENCE, [node(Type.OID, asn1.oidToDer(oid).getBytes()), value]),
  );
const NAMES = fc
  .array(fc.array(ATTRIBUTES, { minLength: 1, maxLength: 2 }), { minLength: 1, maxLength: 3 })
  .map((sets) =>
    node(
      Type.SEQUENCE,
      sets.map((attributes) => node(Type.SET, attributes)),
    ),
  );

test("derives the same principals as Kafka from 1,000 random certificate subjects", async () => {
  const template = new X509Certificate((await createAuthority()).cert);
  const names = await fc.sample(NAMES, { numRuns: 1_000, seed: 1 });
  const certificates = names.map((name) => withSubject(template, name));
  const output = await kafkaTool(
    "test/compat/tls/PrincipalProbe.java",
    RULES,
    certificates.join(""),
  );
  const expected = output
    .split("\n")
    .slice(0, -1)
    .map((line) => (line === "-" ? null : Buffer.from(line, "hex").toString()));
  const mappers = RULES.map(parseMappingRules);
  expect(
    certificates.map(subjectOf).flatMap((subject) => mappers.map((map) => map(subject))),
  ).toEqual(expected);
});

/** Replaces a certificate's subject. The signature becomes invalid, which neither parser checks. */
function withSubject(template: X509Certificate, name: Asn1): X509Certificate {
  const certificate = asn1.fromDer(template.raw.toString("latin1"));
  ((certificate.value[0] as Asn1).value as Asn1[])[5] = name;
  return new X509Certificate(Buffer.from(asn1.toDer(certificate).getBytes(), "latin1"));
}
