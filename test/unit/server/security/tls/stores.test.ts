import { createPrivateKey, X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { asTrustAnchors } from "../../../../../src/base/trust-anchors.ts";
import { SILENT_LOGGER } from "../../../../../src/base/logger.ts";
import { ConfigError } from "../../../../../src/server/config/error.ts";
import { LayeredConfig } from "../../../../../src/server/config/layers.ts";
import { overriddenConfigNotice } from "../../../../../src/server/config/notices.ts";
import { TlsManager } from "../../../../../src/server/security/tls/manager.ts";
import { loadKeystore, loadTruststore } from "../../../../../src/server/security/tls/stores.ts";
import { RecordingLogger } from "../../support/recording-logger.ts";
import { AUTHORITY, CLIENT, INLINE_STORES, type Properties, resolve, SERVER } from "./fixtures.ts";

const pathOf = (name: string) => join(import.meta.dirname, "testdata", name);
const open = (properties: Properties) => TlsManager.open(resolve(properties).config, SILENT_LOGGER);
const subjectsOf = (certificates: readonly X509Certificate[]) =>
  certificates.map(({ subject }) => subject).join(" ");

/** Uses one file as keystore and truststore. The store types keep their default, JKS. */
function storeFile(name: string, password = "store-secret"): Properties {
  return {
    "ssl.keystore.location": pathOf(name),
    "ssl.keystore.password": password,
    "ssl.truststore.location": pathOf(name),
    "ssl.truststore.password": password,
  };
}

describe("stores", () => {
  test.each([
    ["keytool.p12", "CN=rsa CN=intermediate CN=root"],
    ["openssl-legacy.p12", "CN=rsa CN=intermediate CN=root"],
    ["openssl-ec.p12", "CN=ec CN=intermediate CN=root"],
    ["openssl-pss.p12", "CN=pss CN=root"],
  ])("loads the key and the chain from %s", (name, chain) => {
    const { certificate, issuers } = loadKeystore(resolve(storeFile(name)).config);
    expect(subjectsOf([certificate, ...issuers])).toBe(chain);
  });

  test.each([
    ["keytool-trust.p12", "CN=root"],
    ["openssl-trust.p12", "CN=root"],
    // Keystores: an issuer is trusted only if it is an entry of its own.
    ["keytool.p12", "CN=rsa CN=root"],
    ["openssl-ec.p12", "CN=ec"],
  ])("loads the trusted certificates from %s", (name, trusted) => {
    expect(subjectsOf(loadTruststore(resolve(storeFile(name)).config))).toBe(trusted);
  });

  test("loads an encrypted PEM key whose line breaks a properties file has removed", () => {
    const key = createPrivateKey(SERVER.key).export({
      type: "pkcs8",
      format: "pem",
      cipher: "aes-256-cbc",
      passphrase: "secret",
    });
    const locked = { ...INLINE_STORES, "ssl.keystore.key": key.replaceAll("\n", " ") };
    const { privateKey } = loadKeystore(
      resolve({ ...locked, "ssl.key.password": "secret" }).config,
    );
    expect(privateKey.equals(createPrivateKey(SERVER.key))).toBe(true);
    expect(() => open(locked)).toThrow("ssl.key.password must be its password");
    expect(() => open({ ...locked, "ssl.key.password": "wrong" })).toThrow("ssl.key.password");
  });

  test("gives the command that converts a JKS store", () => {
    expect(() => open(storeFile("keytool.jks"))).toThrow(
      `keytool -importkeystore -srckeystore "${pathOf("keytool.jks")}" ` +
        `-destkeystore "${pathOf("keytool.p12")}" -deststoretype PKCS12`,
    );
  });
});

describe("the TLS config", () => {
  const mutual = { ...INLINE_STORES, "ssl.client.auth": "required" };

  test.each<[string, Properties]>([
    ["listener SSL. No keystore is configured", {}],
    ["No keystore is configured", { "ssl.keystore.key": SERVER.key }],
    ["Two keystores", { ...INLINE_STORES, "ssl.keystore.location": "x" }],
    ["No truststore is configured", { ...mutual, "ssl.truststore.certificates": "" }],
    ["contains no certificate", { ...mutual, "ssl.truststore.certificates": "x" }],
    ["no private key with a matching certificate", { ...mutual, "ssl.keystore.key": CLIENT.key }],
    ["(ENOENT)", storeFile("missing")],
    ["must be a regular file", { "ssl.keystore.location": "/dev/zero" }],
    ["is neither PKCS12 nor PEM", storeFile("generate.sh")],
    ["Check the file and ssl.keystore.password", storeFile("openssl-ec.p12", "wrong")],
    ["must be one of", { ...mutual, "listener.name.ssl.ssl.client.auth": "yes" }],
    ["contains TLSv2", { ...mutual, "ssl.enabled.protocols": "TLSv2" }],
    ["No TLS version is usable", { ...mutual, "ssl.enabled.protocols": "TLSv1.1" }],
    ["Use Java's names", { ...mutual, "ssl.cipher.suites": "TLS_RSA_WITH_NULL_SHA" }],
    ["Invalid rule", { ...mutual, "ssl.principal.mapping.rules": "RULE:^CN=(.*)$/$1" }],
    ["JavaScript lacks", { ...mutual, "ssl.principal.mapping.rules": "RULE:\\QCN\\E/x/" }],
    ["ssl.provider (test) is not supported", { ...mutual, "ssl.provider": "BCJSSE" }],
  ])("is rejected with: %s", (message, properties) => {
    expect(() => open(properties)).toThrow(ConfigError);
    expect(() => open(properties)).toThrow(message);
  });

  test("applies a prefixed config to its listener only", () => {
    const tls = open({
      ...mutual,
      listeners: "A://127.0.0.1:0,B://127.0.0.1:0",
      "listener.security.protocol.map": "A:SSL,B:SSL",
      "listener.name.b.ssl.client.auth": "none",
    });
    expect(["A", "B"].map((name) => tls.listener(name).context.clientAuth)).toEqual([
      "required",
      "none",
    ]);
  });

  test("requests certificates on SASL_SSL only with the listener's prefix (KIP-684)", () => {
    const sasl = {
      ...mutual,
      listeners: "SASL_SSL://127.0.0.1:0",
      "sasl.enabled.mechanisms": "SCRAM-SHA-256",
    };
    const key = "listener.name.sasl_ssl.ssl.client.auth";
    expect(open(sasl).listener("SASL_SSL").context.clientAuth).toBe("none");
    expect(resolve(sasl).notices[0]?.message).toContain(`set ${key}`);
    expect(open({ ...sasl, [key]: "required" }).listener("SASL_SSL").context.clientAuth).toBe(
      "required",
    );
  });

  test("does not log the values when a dynamic password overrides a static one", () => {
    const key = "listener.name.ssl.ssl.keystore.password";
    const dynamic = { cluster: new Map(), broker: new Map([[key, "new-secret"]]) };
    const notice = overriddenConfigNotice(
      new LayeredConfig(resolve({ [key]: "old-secret" }).config, dynamic),
    );
    expect(notice).toContain(key);
    expect(notice).not.toContain("secret");
  });

  test("keeps the old stores if a committed change cannot be loaded", () => {
    const tls = open(INLINE_STORES);
    const before = tls.listener("SSL");
    tls.update(new Map([["listener.name.ssl.ssl.keystore.key", CLIENT.key]]));
    expect(tls.listener("SSL")).toBe(before);
    expect(() => tls.reload()).toThrow("no private key with a matching certificate");
  });
});

describe("TLS between nodes", () => {
  const plaintext = {
    ...INLINE_STORES,
    "controller.quorum.voters": "1@a:9093,2@b:9093,3@c:9093",
    "controller.listener.names": "CONTROLLER",
    listeners: "SSL://a:9092,CONTROLLER://a:9093",
    "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,SSL:SSL",
  };
  const secured = { ...plaintext, "listener.security.protocol.map": "CONTROLLER:SSL,SSL:SSL" };

  test("is off, with a warning, if the controller listener is PLAINTEXT", () => {
    expect(open(plaintext).peer).toBeNull();
    expect(resolve(plaintext).notices[0]?.message).toContain("neither encrypted nor authenticated");
    expect(resolve(secured).notices).toEqual([]);
  });

  test("warns if the certificate of a client would be accepted as a node's", () => {
    const logOf = (properties: Properties) => {
      const logger = new RecordingLogger();
      TlsManager.open(resolve({ ...secured, ...properties }).config, logger);
      return logger.lines.map(({ message }) => message).join("");
    };
    const mutual = { "ssl.client.auth": "required" };
    expect(logOf(mutual)).toContain("SSL and CONTROLLER trust the same CA");
    expect(logOf({})).toBe("");
    expect(
      logOf({ ...mutual, "listener.name.controller.ssl.truststore.certificates": SERVER.cert }),
    ).toBe("");
  });

  test("uses the same stores as client listeners, unless the controller listener has its own", () => {
    expect(open(secured).peer).toEqual({
      privateKey: createPrivateKey(SERVER.key).export({ type: "pkcs8", format: "pem" }),
      certificateChain: new X509Certificate(SERVER.cert).toString(),
      authorities: asTrustAnchors(new X509Certificate(AUTHORITY.cert).toString()),
    });
    const path = "test/support/certificates/cluster-authority.pem";
    const { peer } = open({
      ...secured,
      "listener.name.controller.ssl.truststore.certificates": "",
      "listener.name.controller.ssl.truststore.location": path,
    });
    expect(peer?.authorities).toBe(asTrustAnchors(readFileSync(path, "utf8")));
  });

  test.each([
    ["ssl.truststore.certificates", "", "listener CONTROLLER. No truststore is configured"],
    ["ssl.cipher.suites", "TLS_AES_128_GCM_SHA256", "is not supported between nodes"],
  ])("rejects %s=%s", (key, value, message) => {
    expect(() => open({ ...secured, [key]: value })).toThrow(message);
    expect(() => open({ ...plaintext, [key]: value })).not.toThrow();
  });
});
