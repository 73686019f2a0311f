import { createPrivateKey, X509Certificate } from "node:crypto";
import { expect, test } from "vitest";
import {
  createAuthority,
  issueCertificate,
} from "../../../../../src/kit/targets/security/certificates.ts";

test("OpenSSL accepts a certificate only for its authority, key and hosts", async () => {
  const authority = await createAuthority();
  const other = await createAuthority();
  const hosts = ["kafka.test", "127.0.0.1", "::1"];
  const { cert, key } = await issueCertificate(authority, { subject: "CN=node-1", hosts });
  const certificate = new X509Certificate(cert);

  expect(certificate.verify(new X509Certificate(authority.cert).publicKey)).toBe(true);
  expect(certificate.verify(new X509Certificate(other.cert).publicKey)).toBe(false);
  expect(certificate.checkPrivateKey(createPrivateKey(key))).toBe(true);
  expect(certificate.checkHost("kafka.test")).toBe("kafka.test");
  expect(certificate.checkHost("other.test")).toBeUndefined();
  expect(["127.0.0.1", "::1", "10.0.0.1"].filter((ip) => certificate.checkIP(ip))).toEqual(
    hosts.slice(1),
  );
});
