const CERTIFICATE = /-----BEGIN CERTIFICATE-----([A-Za-z0-9+/=\s]*)-----END CERTIFICATE-----/g;

/** The bytes that `openssl x509 -addtrust clientAuth -addtrust serverAuth` appends to a certificate. */
const TRUST = Buffer.from("3016301406082b0601050507030206082b06010505070301", "hex");

/**
 * Makes each certificate of a PEM text a trust anchor, for the `ca` option of `node:tls`. Java trusts
 * an intermediate CA that is in the truststore, whereas OpenSSL would otherwise require its root too.
 * Node's `allowPartialTrustChain` does not replace this: the gRPC credentials do not pass it on.
 */
export function asTrustAnchors(pem: { toString(): string }): string {
  return pem.toString().replaceAll(CERTIFICATE, (_block, base64: string) => {
    const body = Buffer.concat([Buffer.from(base64, "base64"), TRUST]).toString("base64");
    return `-----BEGIN TRUSTED CERTIFICATE-----\n${body}\n-----END TRUSTED CERTIFICATE-----`;
  });
}
