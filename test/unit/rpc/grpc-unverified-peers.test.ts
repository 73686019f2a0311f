import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { Client, credentials, Metadata, type ServiceError } from "@grpc/grpc-js";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import type { Listener } from "../../../src/base/net.ts";
import type { RpcAdmission, RpcOpening } from "../../../src/base/rpc.ts";
import { uuidFromBytes } from "../../../src/base/ids.ts";
import { encodeHello, checkHello } from "../../../src/rpc/hello.ts";
import { GrpcRpc } from "../../../src/rpc/grpc-rpc.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { spinUntil } from "../../support/until.ts";

const SERVICE = "holdfast.Raft/Exchange";

const SELF = {
  clusterId: "4L6g3nShT-eMCtK--X86sw",
  nodeId: 1,
  directoryId: uuidFromBytes(Buffer.alloc(16, 1)),
  brokerEpoch: null,
  address: null,
};

const OTHER = uuidFromBytes(Buffer.alloc(16, 2));

describe("unverified connections to the gRPC listener", () => {
  let clock: ManualClock;
  let port: Listener;
  let acceptedCount: number;
  const sockets: Socket[] = [];
  const clients: Client[] = [];

  function service({ bytes }: RpcOpening): RpcAdmission {
    const result = checkHello(bytes, SELF);
    if (result.kind === "rejected") return { kind: "rejected", message: result.message };
    return {
      kind: "admitted",
      response: encodeHello(SELF),
      onStream: (stream) => {
        acceptedCount += 1;
        return { onMessage: (message) => stream.send(message), onEnd: () => undefined };
      },
    };
  }

  beforeEach(async () => {
    clock = new ManualClock();
    acceptedCount = 0;
    const rpc = new GrpcRpc({ clock }, { tls: null });
    port = await rpc.listen({ host: "127.0.0.1", port: 0 }, new Map([[SERVICE, service]]));
  });

  afterEach(async () => {
    for (const socket of sockets.splice(0)) socket.destroy();
    for (const client of clients.splice(0)) client.close();
    await port.close();
  });

  function dial(bytes: Buffer | string = ""): {
    readonly socket: Socket;
    readonly received: Buffer[];
    isClosed: boolean;
  } {
    const socket = connect(port.port, "127.0.0.1");
    sockets.push(socket);
    const state = { socket, received: [] as Buffer[], isClosed: false };
    socket.on("data", (chunk: Buffer) => state.received.push(chunk));
    socket.on("error", () => undefined).on("close", () => (state.isClosed = true));
    if (bytes.length > 0) socket.write(bytes);
    return state;
  }

  /** Dials one connection after another. A burst would overflow the listen queue, which holds 128 on macOS. */
  async function dialMany(count: number): Promise<ReturnType<typeof dial>[]> {
    const connections = [];
    while (connections.length < count) {
      const connection = dial();
      connections.push(connection);
      await once(connection.socket, "connect");
    }
    return connections;
  }

  /** Makes a call with a plain gRPC client and resolves with its error. */
  function call(method: string, metadata = new Metadata()): Promise<ServiceError> {
    const client = new Client(`127.0.0.1:${port.port}`, credentials.createInsecure());
    clients.push(client);
    const passThrough = (bytes: Buffer): Buffer => bytes;
    const stream = client.makeBidiStreamRequest(method, passThrough, passThrough, metadata);
    stream.write(Buffer.alloc(100_000));
    stream.on("data", () => undefined);
    return new Promise((resolve) => stream.on("error", resolve));
  }

  test.each([
    ["garbage", Buffer.from("c0ffee".repeat(1000), "hex")],
    ["HTTP/1", Buffer.from("GET / HTTP/1.1\r\nHost: here\r\n\r\n")],
    // ApiVersions, version 3, from a client that was configured with the controller port.
    [
      "a Kafka request",
      Buffer.from("0000001b0012000300000001000474657374000474657374063100", "hex"),
    ],
    ["TLS to a plaintext port", Buffer.from("16030100c8010000c40303", "hex")],
  ])("closes a connection that sends %s, and reveals nothing", async (_what, bytes) => {
    const connection = dial(bytes);
    await spinUntil(() => connection.isClosed);
    expect(Buffer.concat(connection.received).length).toBeLessThan(200);
    expect(acceptedCount).toBe(0);
  });

  test("closes an idle connection after ten seconds", async () => {
    const connection = dial();
    await spinUntil(() => clock.pendingCount === 1);
    await clock.advance(9_999);
    expect(connection.socket.destroyed).toBe(false);
    await clock.advance(1);
    await spinUntil(() => connection.isClosed);
  });

  test("rejects a gRPC call without a handshake, and disconnects after ten seconds", async () => {
    const error = await call(`/${SERVICE}`);
    expect(error.details).toBe("this port is for the nodes of a Holdfast cluster");
    expect(acceptedCount).toBe(0);
    expect(clock.pendingCount).toBe(1);
    await clock.advance(10_000);
    expect(clock.pendingCount).toBe(0);
  });

  test.each([
    [
      "from another cluster",
      encodeHello({ ...SELF, nodeId: 2, clusterId: "other" }),
      "cluster other",
    ],
    [
      "with this node's id",
      encodeHello({ ...SELF, directoryId: OTHER }),
      "two nodes have node.id=1",
    ],
    ["that is malformed", Buffer.from("08011aff", "hex"), "invalid handshake"],
    ["that is empty", Buffer.alloc(0), "for the nodes of a Holdfast cluster"],
  ])("rejects a handshake %s and gives the reason", async (_what, hello, reason) => {
    const metadata = new Metadata();
    metadata.set("holdfast-hello-bin", hello);
    expect((await call(`/${SERVICE}`, metadata)).details).toContain(reason);
    expect(acceptedCount).toBe(0);
  });

  test("shortens a rejection that quotes a huge cluster id", async () => {
    const metadata = new Metadata();
    const clusterId = "😀".repeat(5_000);
    // One of the two lengths makes the limit fall inside a surrogate pair.
    for (const prefix of ["", "x"]) {
      metadata.set("holdfast-hello-bin", encodeHello({ ...SELF, clusterId: prefix + clusterId }));
      const { details } = await call(`/${SERVICE}`, metadata);
      expect(details).toContain("belongs to cluster");
      expect(details).toHaveLength(1_000);
    }
  });

  test("serves no other method, not even gRPC reflection", async () => {
    for (const method of ["/grpc.reflection.v1.ServerReflection/ServerReflectionInfo", "/a.B/C"]) {
      expect((await call(method)).details).toContain("does not implement");
    }
  });

  test("keeps at most 64 unverified connections and still accepts a node", async () => {
    const connections = await dialMany(300);
    await spinUntil(() => connections.filter(({ isClosed }) => isClosed).length === 300 - 64);
    expect(clock.pendingCount).toBe(64);
    // The oldest were closed. A node of the cluster can still connect, and is never evicted.
    const rpc = new GrpcRpc({ clock }, { tls: null });
    const opens: Buffer[] = [];
    const ends: string[] = [];
    let echoCount = 0;
    const hello = encodeHello({ ...SELF, nodeId: 2 });
    const stream = rpc.open({ host: "127.0.0.1", port: port.port }, SERVICE, hello, {
      onOpen: (response) => void opens.push(response),
      onMessage: () => void (echoCount += 1),
      onEnd: ({ kind }) => void ends.push(kind),
    });
    await spinUntil(() => opens.length === 1);
    const more = await dialMany(100);
    await spinUntil(() => more.filter(({ isClosed }) => isClosed).length === 100 - 64);
    // The accepted stream keeps working long after the timeout for unverified connections.
    for (let second = 1; second <= 60; second += 1) {
      await clock.advance(1_000);
      stream.send(Buffer.from("still there?"));
      await spinUntil(() => echoCount === second || ends.length > 0);
    }
    await spinUntil(() => more.every(({ isClosed }) => isClosed));
    expect([acceptedCount, ends]).toEqual([1, []]);
    stream.end();
  });

  test("closes a connection that sends an endless header before it exhausts memory", async () => {
    // The preface, empty SETTINGS, then a HEADERS frame that is never complete: END_HEADERS is not set.
    const preface = Buffer.concat([
      Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"),
      Buffer.from("000000040000000000", "hex"),
      Buffer.from("000001010000000001" + "82", "hex"),
    ]);
    const connection = dial(preface);
    const continuation = Buffer.concat([
      Buffer.from("004000090000000001", "hex"),
      Buffer.alloc(0x4000, 0x61),
    ]);
    let sentBytes = 0;
    const flood = (): void => {
      while (!connection.isClosed && sentBytes < 64 * 1024 * 1024) {
        sentBytes += continuation.length;
        if (!connection.socket.write(continuation)) break;
      }
    };
    connection.socket.on("drain", flood);
    flood();
    await spinUntil(() => connection.isClosed);
    expect(sentBytes).toBeLessThan(8 * 1024 * 1024);
  });
});
