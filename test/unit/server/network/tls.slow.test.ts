import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { type ConnectionOptions, connect as connectTls } from "node:tls";
import { describe, expect, onTestFinished, test } from "vitest";
import { type Clock, SystemClock } from "../../../../src/base/clock.ts";
import type { Connection } from "../../../../src/base/net.ts";
import {
  createAuthority,
  issueCertificate,
} from "../../../../src/kit/targets/security/certificates.ts";
import { listenersOptionsOf } from "../../../../src/server/broker-options.ts";
import { Listeners } from "../../../../src/server/network/listeners.ts";
import { NodeNet } from "../../../../src/server/network/node-net.ts";
import { TlsManager } from "../../../../src/server/security/tls/manager.ts";
import { loadKeystore } from "../../../../src/server/security/tls/stores.ts";
import { ManualClock } from "../../../support/manual-clock.ts";
import { until } from "../../../support/until.ts";
import {
  AUTHORITY,
  CLIENT,
  INLINE_STORES,
  type Properties,
  resolve,
} from "../security/tls/fixtures.ts";
import { frame } from "../support/memory-connection.ts";
import { RecordingLogger } from "../support/recording-logger.ts";

const CLIENTS = {
  trusted: CLIENT,
  missing: {},
  expired: await issueCertificate(AUTHORITY, { subject: "CN=Alice", isExpired: true }),
  untrusted: await issueCertificate(await createAuthority(), { subject: "CN=Alice" }),
};

/** Starts an SSL listener that responds to every request with the client's principal name. */
async function serve(properties: Properties = {}, clock: Clock = new SystemClock()) {
  const logger = new RecordingLogger();
  const { config } = resolve({ ...INLINE_STORES, ...properties });
  const tls = TlsManager.open(config, logger);
  const listeners = new Listeners(
    { net: new NodeNet(clock), clock, logger },
    listenersOptionsOf(config),
  );
  listeners.tls = tls;
  onTestFinished(() => listeners.close(60_000));
  await listeners.bindFreePorts();
  tls.finishStart();
  await listeners.serve((_frame, { principal }) => ({
    kind: "response",
    chunks: [Buffer.from(principal.name)],
  }));
  return {
    tls,
    listeners,
    port: listeners.bound[0]!.port,
    untilLogged: (text: string) =>
      until(
        () => logger.lines.some(({ message }) => message.includes(text)),
        `a log line has "${text}"`,
      ),
    untilOpen: (count: number) =>
      until(() => listeners.connectionCounts.get("SSL") === count, `${count} connections are open`),
  };
}

function tracked<S extends Socket>(socket: S): S {
  onTestFinished(() => void socket.destroy());
  return socket.on("error", () => undefined);
}

const tcpClient = (port: number) => tracked(connect(port, "127.0.0.1").resume());
const tlsClient = (port: number, options: ConnectionOptions = {}) =>
  tracked(connectTls({ host: "127.0.0.1", port, ca: AUTHORITY.cert, ...options }));

/** Sends a request. Returns the response, or null if the connection closes instead. */
function principalOf(socket: Socket): Promise<string | null> {
  socket.write(frame("request"));
  return new Promise((done) => {
    socket.once("data", (chunk) => done(chunk.toString())).once("close", () => done(null));
  });
}

/** Connects a TLS client to the bare Net port. The server's side pauses after the first byte. */
async function pausedPair() {
  const { context } = TlsManager.open(
    resolve(INLINE_STORES).config,
    new RecordingLogger(),
  ).listener("SSL");
  const tls = { context: () => context, nameOf: () => null, onHandshakeFailure: () => undefined };
  const seen = { chunks: [] as Buffer[], events: [] as string[] };
  const accepted: Connection[] = [];
  const listener = await new NodeNet().listen({ host: "127.0.0.1", port: 0, tls }, (connection) => {
    accepted.push(connection);
    connection.listen({
      onData: (chunk) => {
        if (seen.chunks.push(Buffer.from(chunk)) === 1) connection.pause();
      },
      onDrain: () => seen.events.push("drain"),
      onEnd: () => seen.events.push("end"),
      onClose: () => seen.events.push("close"),
    });
  });
  onTestFinished(() => listener.close());
  const client = tlsClient(listener.port);
  client.write("x");
  await until(() => seen.chunks.length > 0, "the first byte has arrived");
  return { client, connection: accepted[0]!, ...seen };
}

/** Exchanges data with another listener, which takes many polls of every socket in this process. */
async function pollSockets(): Promise<void> {
  const socket = tlsClient((await serve()).port).setMaxListeners(0);
  for (let count = 0; count < 200; count += 1) await principalOf(socket);
}

describe.each(["TLSv1.2", "TLSv1.3"] as const)("client certificates with %s", (maxVersion) => {
  test.each([
    ["none", "trusted", "ANONYMOUS"],
    ["none", "untrusted", "ANONYMOUS"],
    ["requested", "missing", "ANONYMOUS"],
    ["requested", "trusted", "CN=Alice"],
    ["required", "trusted", "CN=Alice"],
  ] as const)("ssl.client.auth=%s serves a %s one as %s", async (mode, client, principal) => {
    const { port } = await serve({ "ssl.client.auth": mode });
    expect(await principalOf(tlsClient(port, { maxVersion, ...CLIENTS[client] }))).toBe(principal);
  });

  test.each([
    ["requested", "untrusted", "the client certificate was rejected"],
    ["requested", "expired", "CERT_HAS_EXPIRED"],
    ["required", "untrusted", "the client certificate was rejected"],
    ["required", "expired", "CERT_HAS_EXPIRED"],
    ["required", "missing", "peer did not return a certificate"],
  ] as const)("ssl.client.auth=%s rejects one that is %s", async (mode, client, reason) => {
    const { port, untilLogged, untilOpen } = await serve({ "ssl.client.auth": mode });
    expect(await principalOf(tlsClient(port, { maxVersion, ...CLIENTS[client] }))).toBeNull();
    await untilLogged(reason);
    await untilOpen(0);
  });

  test("every new connection must present a valid one, even if it offers an earlier session", async () => {
    const { port, tls } = await serve({ "ssl.client.auth": "required" });
    const first = tlsClient(port, { maxVersion, ...CLIENT }).resume();
    const [session] = (await once(first, "session")) as [Buffer];
    expect(await principalOf(tlsClient(port, { maxVersion, session }))).toBeNull();
    expect(await principalOf(tlsClient(port, { maxVersion, session, ...CLIENT }))).toBe("CN=Alice");
    const { cert } = await createAuthority();
    tls.update(new Map([["listener.name.ssl.ssl.truststore.certificates", cert]]));
    expect(await principalOf(tlsClient(port, { maxVersion, session, ...CLIENT }))).toBeNull();
    expect(await principalOf(first)).toBe("CN=Alice");
  });
});

describe("an SSL listener", () => {
  test("trusts an intermediate CA without its root", async () => {
    const { config } = resolve({
      "ssl.keystore.location": "test/unit/server/security/tls/testdata/openssl-ec.p12",
      "ssl.keystore.password": "store-secret",
    });
    const { privateKey, certificate, issuers } = loadKeystore(config);
    const { port } = await serve({
      "ssl.client.auth": "required",
      "ssl.truststore.certificates": String(issuers[0]),
    });
    const key = privateKey.export({ type: "pkcs8", format: "pem" });
    expect(await principalOf(tlsClient(port, { key, cert: String(certificate) }))).toBe("CN=ec");
  });

  test.each([
    "TLS_AES_128_GCM_SHA256",
    "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384",
    "TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256",
    "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256",
  ])("negotiates only ssl.cipher.suites=%s", async (suite) => {
    const { port } = await serve({ "ssl.cipher.suites": suite });
    const socket = tlsClient(port);
    await once(socket, "secureConnect");
    expect(socket.getCipher().standardName).toBe(suite);
    const other = { maxVersion: "TLSv1.2", ciphers: "ECDHE-ECDSA-AES128-GCM-SHA256" } as const;
    expect(await principalOf(tlsClient(port, other))).toBeNull();
  });

  test("negotiates only ssl.enabled.protocols", async () => {
    const { port } = await serve({ "ssl.enabled.protocols": "TLSv1.2,TLSv1.1" });
    expect(await principalOf(tlsClient(port, { minVersion: "TLSv1.3" }))).toBeNull();
    expect(await principalOf(tlsClient(port))).toBe("ANONYMOUS");
  });

  test("maps the subject to a principal, and rejects a subject that no rule matches", async () => {
    const { port, untilLogged } = await serve({
      "ssl.client.auth": "requested",
      "ssl.principal.mapping.rules": "RULE:^CN=(A.*)$/$1/L",
    });
    expect(await principalOf(tlsClient(port, CLIENT))).toBe("alice");
    const bob = await issueCertificate(AUTHORITY, { subject: "CN=Bob" });
    expect(await principalOf(tlsClient(port, bob))).toBeNull();
    await untilLogged("no rule in ssl.principal.mapping.rules matches CN=Bob");
  });

  test("rejects renegotiation", async () => {
    const socket = tlsClient((await serve()).port, { maxVersion: "TLSv1.2" });
    await principalOf(socket);
    socket.renegotiate({}, () => undefined);
    expect(await once(socket, "error")).toMatchObject([{ code: "ERR_SSL_NO_RENEGOTIATION" }]);
  });

  test("closes a plaintext client", async () => {
    const { port, untilLogged, untilOpen } = await serve();
    tcpClient(port).write(frame("request"));
    await untilLogged("the client does not use TLS");
    await untilOpen(0);
  });

  test("closes a connection on a corrupt record", async () => {
    const { port, untilOpen } = await serve();
    const socket = tcpClient(port);
    await once(socket, "connect");
    await principalOf(tlsClient(port, { socket }));
    socket.write(Buffer.concat([Buffer.from("1703030020", "hex"), Buffer.alloc(32)]));
    await untilOpen(0);
  });
});

describe("a connection in the handshake", () => {
  test("counts against the connection limits until the client leaves", async () => {
    const { port, untilOpen } = await serve({ "max.connections.per.ip": "1" });
    for (const leave of ["end", "resetAndDestroy"] as const) {
      const silent = tcpClient(port);
      await untilOpen(1);
      expect(await principalOf(tlsClient(port))).toBeNull();
      silent[leave]();
      await untilOpen(0);
    }
    expect(await principalOf(tlsClient(port))).toBe("ANONYMOUS");
  });

  test("is closed after 10 s, unlike an idle one that has completed it", async () => {
    const clock = new ManualClock();
    const { port, untilLogged, untilOpen } = await serve({}, clock);
    const idle = tlsClient(port).resume();
    await once(idle, "session");
    tcpClient(port);
    await untilOpen(2);
    await clock.advance(10_000);
    await untilLogged("did not complete within 10000 ms");
    await untilOpen(1);
    expect(await principalOf(idle)).toBe("ANONYMOUS");
  });

  test("is closed at shutdown", async () => {
    const { port, listeners, untilOpen } = await serve();
    const silent = tcpClient(port);
    await untilOpen(1);
    await Promise.all([once(silent, "close"), listeners.stop(), untilOpen(0)]);
  });

  test("is closed after 64 KiB", async () => {
    const { port, untilLogged, untilOpen } = await serve();
    // Five full records, of a ClientHello that declares 128 KiB.
    const record = Buffer.alloc(5 + 16_384);
    record.write("160301400001020000", "hex");
    tcpClient(port).write(Buffer.alloc(5 * record.length, record));
    await untilLogged("more than 65536 bytes");
    await untilOpen(0);
  });
});

describe("backpressure on a TLS connection", () => {
  const large = Buffer.alloc(32 * 1024 * 1024, randomBytes(100_003));

  test.each([
    { sent: large, isBlocked: true },
    { sent: Buffer.from("acks=0"), isBlocked: false },
    { sent: Buffer.alloc(0), isBlocked: false },
  ])("holds back $sent.length bytes and the end while paused", async ({ sent, isBlocked }) => {
    const { client, connection, chunks, events } = await pausedPair();
    client.end(sent);
    await pollSockets();
    expect([chunks.length, events, client.writableLength > 0]).toEqual([1, [], isBlocked]);
    connection.resume();
    await until(() => events.includes("close"), "the connection has closed");
    expect(Buffer.concat(chunks.slice(1)).equals(sent)).toBe(true);
    expect(events).toEqual(["end", "close"]);
  });

  test("queues for a client that does not read, and frees the buffer only once it is sent", async () => {
    const { client, connection, events } = await pausedPair();
    const reused = Buffer.from(large);
    expect(connection.write([reused], () => reused.fill(0))).toBe(false);
    connection.end();
    await pollSockets();
    expect(connection.queuedBytes).toBeGreaterThan(0);
    expect(Buffer.concat((await client.toArray()) as Buffer[]).equals(large)).toBe(true);
    expect(events).toContain("drain");
    connection.destroy();
  });

  test.each(["connection", "client"] as const)(
    "fails a blocked write when the %s is destroyed",
    async (side) => {
      const pair = await pausedPair();
      const sent = new Promise((done) => void pair.connection.write([large], done));
      await pollSockets();
      pair[side].destroy();
      expect(await sent).toBeInstanceOf(Error);
      await until(() => pair.events.includes("close"), "the connection has closed");
    },
  );
});

describe("a dynamically configured truststore", () => {
  const KEY = "listener.name.ssl.ssl.truststore.certificates";
  const MUTUAL = { ...INLINE_STORES, "ssl.client.auth": "required" };
  const UNUSABLE = new Map([[KEY, "no certificate"]]);
  const USABLE = new Map([[KEY, AUTHORITY.cert]]);

  test("that cannot be loaded closes the listener until it is replaced", async () => {
    const { tls, port } = await serve(MUTUAL);
    tls.update(UNUSABLE);
    expect(await principalOf(tlsClient(port, CLIENT))).toBeNull();
    tls.update(USABLE);
    expect(await principalOf(tlsClient(port, CLIENT))).toBe("CN=Alice");
  });

  test("must be known and usable before the listener accepts a connection", () => {
    const tls = TlsManager.open(resolve(MUTUAL).config, new RecordingLogger());
    expect(tls.rejectionOf("SSL")).toBe("the broker is starting");
    tls.update(UNUSABLE);
    expect(() => tls.finishStart()).toThrow("The truststore contains no certificate. A dynamic");
    tls.update(USABLE);
    tls.finishStart();
    expect(tls.rejectionOf("SSL")).toBeNull();
  });
});
