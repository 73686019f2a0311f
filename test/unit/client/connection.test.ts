import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { describe, expect, onTestFinished, test } from "vitest";
import { Connection, type ConnectionOptions } from "../../../src/client/connection.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import { hostWithHeldLookups } from "../../support/held-lookups.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { FakeBroker } from "./fake-broker.ts";

const OPTIONS = { clientId: "test", timeoutMs: 60_000 };
const HEARTBEAT = { groupId: "g", generationId: 1, memberId: "m" };
const PLAIN = { sasl: { mechanism: "plain", username: "shop", password: "secret" } } as const;

function open({ address }: FakeBroker, options: Partial<ConnectionOptions> = {}) {
  return Connection.open(address, { ...OPTIONS, ...options });
}

/** Starts a broker that supports these versions of Heartbeat. */
async function brokerWith(minVersion = 0, maxVersion = 4): Promise<FakeBroker> {
  const api = { ...APIS.heartbeat, minVersion, maxVersion };
  return (await FakeBroker.start()).on(api, ({ respond }) => respond({ errorCode: 0 }));
}

test("a lookup outlasts the attempt that has started it", async () => {
  const { host, respond } = hostWithHeldLookups();
  const clock = new ManualClock();
  const { port } = (await FakeBroker.start()).address;
  const attempt = () => Connection.open({ host, port }, { ...OPTIONS, clock });
  const first = attempt().catch((error: unknown) => error);
  await clock.advance(OPTIONS.timeoutMs);
  expect(await first).toMatchObject({ failure: { stage: "resolve", kind: "timeout" } });
  respond("127.0.0.1");
  await expect(attempt()).resolves.toBeInstanceOf(Connection);
});

describe("version negotiation", () => {
  test("uses the latest version of both sides, and sends ApiVersions once", async () => {
    const broker = await brokerWith(1, 3);
    const { send } = await open(broker);
    await Promise.all([send(APIS.heartbeat, 4, HEARTBEAT), send(APIS.heartbeat, 2, HEARTBEAT)]);
    expect(broker.requests).toEqual(["ApiVersions v0", "Heartbeat v3", "Heartbeat v2"]);
  });

  test.each([
    ["that the broker has removed", 0, {}, "versions 1 to 2, and the client 0 to 0"],
    ["that the broker lacks", { first: 3, last: 4 }, {}, "and the client 3 to 4"],
    ["with a field that the broker lacks", 4, { groupInstanceId: "a" }, "groupInstanceId"],
  ])("rejects a version %s, and stays open", async (_what, versions, fields, message) => {
    const { send } = await open(await brokerWith(1, 2));
    const response = send(APIS.heartbeat, versions, { ...HEARTBEAT, ...fields });
    await expect(response).rejects.toMatchObject({ failure: { kind: "unsupported" } });
    await expect(response).rejects.toThrow(message);
    await send(APIS.heartbeat, 2, HEARTBEAT);
  });

  test("rejects an API that the broker lacks", async () => {
    const { send } = await open(await FakeBroker.start());
    await expect(send(APIS.heartbeat, 4, HEARTBEAT)).rejects.toThrow("does not support Heartbeat");
  });
});

describe("a misbehaving broker", () => {
  const changed = (frame: Buffer, offset: number, value: number): Buffer => {
    frame.writeInt32BE(value, offset);
    return frame;
  };

  test.each<[string, string, (socket: Socket, frame: Buffer) => unknown]>([
    ["closes", "closed", (socket) => socket.end()],
    ["resets the connection", "closed", (socket) => socket.resetAndDestroy()],
    ["closes in the size", "closed", (socket, frame) => socket.end(frame.subarray(0, 2))],
    ["closes in the body", "closed", (socket, frame) => socket.end(frame.subarray(0, -1))],
    ["speaks HTTP", "malformed", (socket) => socket.write("HTTP/1.1 400 Bad Request\r\n")],
    ["sends a negative size", "malformed", (socket, frame) => socket.write(changed(frame, 0, -1))],
    ["sends an empty frame", "malformed", (socket) => socket.write(Buffer.alloc(4))],
    ["sends a short body", "malformed", (socket, frame) => socket.write(changed(frame, 0, 5))],
    ["confuses requests", "malformed", (socket, frame) => socket.write(changed(frame, 4, 7))],
    ["claims a huge array", "malformed", (socket, frame) => socket.write(changed(frame, 10, 2e9))],
  ])("that %s fails this request and the next as %s", async (_what, kind, misbehave) => {
    const broker = (await FakeBroker.start()).on(APIS.apiVersions, ({ socket, frameOf }) => {
      misbehave(socket, frameOf({ errorCode: 0, apiKeys: [] }));
    });
    const connection = await open(broker);
    const requests = [1, 2].map(() => connection.send(APIS.heartbeat, 4, HEARTBEAT));
    expect(await Promise.allSettled(requests)).toMatchObject(
      Array(2).fill({ reason: { failure: { stage: "versions", kind } } }),
    );
    expect(connection.isClosed).toBe(true);
  });

  test("that responds twice does not get its second response accepted", async () => {
    const broker = (await FakeBroker.start()).on(APIS.heartbeat, ({ socket, frameOf }) => {
      socket.write(Buffer.concat([frameOf({ errorCode: 0 }), frameOf({ errorCode: 0 })]));
    });
    const { send } = await open(broker);
    await send(APIS.heartbeat, 4, HEARTBEAT);
    await expect(send(APIS.heartbeat, 4, HEARTBEAT)).rejects.toThrow("not in the Kafka protocol");
  });

  test.each([0, 6])("that hangs after %i bytes times out", async (byteCount) => {
    const clock = new ManualClock();
    const broker = (await FakeBroker.start()).on(APIS.heartbeat, ({ socket, frameOf }) => {
      socket.write(frameOf({ errorCode: 0 }).subarray(0, byteCount));
      void clock.advance(OPTIONS.timeoutMs);
    });
    const { send } = await open(broker, { clock });
    await expect(send(APIS.heartbeat, 4, HEARTBEAT)).rejects.toThrow(
      `The Heartbeat request to the broker at 127.0.0.1:${broker.address.port} failed (no response within 60000 ms).`,
    );
  });

  test.each(["timeout", "failed"])("that hangs in the TLS handshake ends as %s", async (kind) => {
    const clock = new ManualClock();
    const aborter = new AbortController();
    const server = createServer((socket) =>
      socket.once("data", () => {
        if (kind === "timeout") void clock.advance(OPTIONS.timeoutMs);
        else aborter.abort();
      }),
    );
    await once(server.listen(0, "127.0.0.1"), "listening");
    onTestFinished(() => void server.close());
    const address = { host: "127.0.0.1", port: (server.address() as AddressInfo).port };
    const options = { ...OPTIONS, clock, signal: aborter.signal, security: { tls: {} } };
    await expect(Connection.open(address, options)).rejects.toMatchObject({
      failure: { stage: "tls", kind },
    });
  });

  test("that advertises an invalid port causes an ordinary connection error", async () => {
    await expect(Connection.open({ host: "127.0.0.1", port: -1 }, OPTIONS)).rejects.toThrow(
      "Cannot connect to the broker at 127.0.0.1:-1 (ERR_SOCKET_BAD_PORT).",
    );
  });
});

describe("SASL", () => {
  async function saslBroker(errorCode: number): Promise<FakeBroker> {
    const outcome = { errorMessage: null, authBytes: Buffer.alloc(0), sessionLifetimeMs: 10_000n };
    return (await brokerWith())
      .on(APIS.saslHandshake, ({ respond }) => respond({ errorCode: 0, mechanisms: [] }))
      .on(APIS.saslAuthenticate, ({ respond }) => respond({ errorCode, ...outcome }));
  }

  test("authenticates again, once, after half of the session's lifetime", async () => {
    const broker = await saslBroker(0);
    const clock = new ManualClock();
    const { send } = await open(broker, { clock, security: PLAIN });
    await clock.advance(4_999);
    await send(APIS.heartbeat, 4, HEARTBEAT);
    await clock.advance(1);
    await Promise.all([1, 2].map(() => send(APIS.heartbeat, 4, HEARTBEAT)));
    const session = ["SaslHandshake v1", "SaslAuthenticate v1", "Heartbeat v4"];
    expect(broker.requests).toEqual(["ApiVersions v0", ...session, ...session, "Heartbeat v4"]);
  });

  test("reports a rejected login", async () => {
    await expect(open(await saslBroker(58), { security: PLAIN })).rejects.toMatchObject({
      failure: { stage: "sasl", kind: "failed", reason: "SASL_AUTHENTICATION_FAILED" },
    });
  });
});
