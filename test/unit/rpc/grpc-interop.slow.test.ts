import { once } from "node:events";
import { createServer as createHttp2Server, type ServerHttp2Stream } from "node:http2";
import { type AddressInfo, connect, createServer, type Server as NetServer } from "node:net";
import { PassThrough } from "node:stream";
import { promisify } from "node:util";
import {
  Client,
  credentials,
  Metadata,
  Server,
  ServerCredentials,
  type ServerDuplexStream,
  status,
  type StatusObject,
} from "@grpc/grpc-js";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import type { Clock } from "../../../src/base/clock.ts";
import {
  PING_MS,
  type RpcEnd,
  type RpcService,
  type RpcStream,
  type RpcStreamListener,
  type RpcWindow,
} from "../../../src/base/rpc.ts";
import { GrpcRpc } from "../../../src/rpc/grpc-rpc.ts";
import { HELLO_KEY } from "../../../src/rpc/grpc-call.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { spinUntil, until } from "../../support/until.ts";

const SERVICE = "test.Echo/Exchange";
const TEXTS = ["one", "", "x".repeat(3 * 1024 * 1024), "last"];

const passThrough = (bytes: Buffer): Buffer => bytes;

function helloWith(text: string): Metadata {
  const metadata = new Metadata();
  metadata.set(HELLO_KEY, Buffer.from(text));
  return metadata;
}

/** Opens a stream with `GrpcRpc` and records its events. */
function open(port: number, options: { clock?: Clock; host?: string; window?: RpcWindow } = {}) {
  const { clock = new ManualClock(), host = "127.0.0.1" } = options;
  const received: string[] = [];
  const ends: RpcEnd[] = [];
  const rpc = new GrpcRpc({ clock }, { tls: null });
  const listener: RpcStreamListener = {
    onOpen: (hello) => void received.push(hello.toString()),
    onMessage: (message) => void received.push(message.toString()),
    onEnd: (end) => void ends.push(end),
  };
  const stream = rpc.open({ host, port }, SERVICE, Buffer.from("me"), listener, options.window);
  onTestFinished(() => stream.destroy());
  return { stream, received, ends };
}

/** Starts a `GrpcRpc` listener that echoes every message. */
async function echo(clock: Clock = new ManualClock()) {
  const ends: RpcEnd[] = [];
  const streams: RpcStream[] = [];
  const service: RpcService = ({ bytes }) => ({
    kind: "admitted",
    response: Buffer.from(`welcome ${bytes.toString()}`),
    onStream: (stream) => {
      streams.push(stream);
      return { onMessage: (message) => stream.send(message), onEnd: (end) => void ends.push(end) };
    },
  });
  const rpc = new GrpcRpc({ clock }, { tls: null });
  const listener = await rpc.listen({ host: "127.0.0.1", port: 0 }, new Map([[SERVICE, service]]));
  onTestFinished(() => listener.close());
  return { port: listener.port, streams, ends };
}

async function portOf(server: NetServer): Promise<number> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

describe("interoperability with plain grpc-js", () => {
  async function plainServer(handler: (call: ServerDuplexStream<Buffer, Buffer>) => void) {
    const server = new Server();
    server.register<Buffer, Buffer>(`/${SERVICE}`, handler, passThrough, passThrough, "bidi");
    onTestFinished(() => server.forceShutdown());
    const bind = promisify(server.bindAsync.bind(server));
    return await bind("127.0.0.1:0", ServerCredentials.createInsecure());
  }

  test("serves a plain client", async () => {
    const { port, ends } = await echo();
    const client = new Client(`127.0.0.1:${port}`, credentials.createInsecure());
    onTestFinished(() => client.close());
    const call = client.makeBidiStreamRequest(
      `/${SERVICE}`,
      passThrough,
      passThrough,
      helloWith("them"),
    );
    const received: string[] = [];
    call.on("metadata", (metadata: Metadata) => received.push(String(metadata.get(HELLO_KEY))));
    call.on("data", (message: Buffer) => received.push(message.toString()));
    for (const text of TEXTS) call.write(Buffer.from(text));
    call.end();
    const [{ code }] = (await once(call, "status")) as [StatusObject];
    await spinUntil(() => received.length > TEXTS.length);
    expect([code, received]).toEqual([status.OK, ["welcome them", ...TEXTS]]);
    expect(ends.map(({ kind }) => kind)).toEqual(["ended"]);
  });

  test("calls a plain server", async () => {
    const port = await plainServer((call) => {
      call.sendMetadata(helloWith(`welcome ${String(call.metadata.get(HELLO_KEY))}`));
      call.on("data", (message: Buffer) => {
        call.write(message);
        if (message.toString() === "last") call.end();
      });
    });
    const { stream, received, ends } = open(port);
    for (const text of TEXTS) stream.send(Buffer.from(text));
    await spinUntil(() => ends.length > 0);
    expect([received, ends[0]!.kind]).toEqual([["welcome me", ...TEXTS], "ended"]);
  });

  test("reports the rejection of a plain server", async () => {
    const details = "100 % über: id=1";
    const port = await plainServer((call) =>
      call.emit("error", { code: status.PERMISSION_DENIED, details }),
    );
    const { ends } = open(port);
    await spinUntil(() => ends.length > 0);
    expect(ends).toEqual([{ kind: "rejected", message: details }]);
  });
});

describe("a stream to something that is not a node", () => {
  const ADMITTED = { ":status": 200, [HELLO_KEY]: "" };

  test.each<[string, RpcEnd["kind"], (stream: ServerHttp2Stream) => void]>([
    ["responds with 404", "rejected", (stream) => stream.respond({ ":status": 404 })],
    [
      "ends without a status",
      "lost",
      (stream) => {
        stream.respond(ADMITTED);
        stream.end();
      },
    ],
  ])("a server that %s is reported as %s", async (_what, kind, respond) => {
    const server = createHttp2Server().on("stream", (stream) => {
      stream.on("error", () => undefined);
      respond(stream);
    });
    const { ends } = open(await portOf(server));
    await spinUntil(() => ends.length > 0);
    expect(ends.map((end) => end.kind)).toEqual([kind]);
  });

  test("times out if the server stays silent", async () => {
    const clock = new ManualClock();
    const { ends } = open(await portOf(createServer((socket) => socket.resume())), { clock });
    await clock.advance(2_999);
    expect(ends).toEqual([]);
    await clock.advance(1);
    expect(ends.map(({ kind }) => kind)).toEqual(["timedOut"]);
  });

  test("delivers nothing of a message that the server cuts short", async () => {
    const server = createHttp2Server().on("stream", (stream: ServerHttp2Stream) => {
      stream.on("error", () => undefined);
      stream.respond(ADMITTED, { waitForTrailers: true });
      stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" }));
      stream.end(Buffer.from("0000000002ff", "hex"));
    });
    const { received, ends } = open(await portOf(server));
    await spinUntil(() => ends.length > 0);
    expect([received, ends.length]).toEqual([[""], 1]);
  });

  test.each([`localhost\0${"x".repeat(300)}`, "local\nhost", "[", "a:b]"])(
    "reports invalid host name %# as lost",
    async (host) => {
      const { ends } = open((await echo()).port, { host });
      await spinUntil(() => ends.length > 0);
      expect(ends[0]!.kind).toBe("lost");
    },
  );

  test("reports a refused connection when connecting by host name", async () => {
    const server = createServer();
    const port = await portOf(server);
    server.close();
    const { ends } = open(port, { host: "localhost" });
    await spinUntil(() => ends.length > 0);
    expect(ends[0]!.kind).toBe("refused");
  });
});

test("a stream that is destroyed right after opening leaves no connection", async () => {
  const server = createHttp2Server();
  const port = await portOf(server);
  open(port).stream.destroy();
  // The server accepts connections in order, so it has seen the first by the time of the second.
  const { stream } = open(port);
  await once(server, "stream");
  stream.destroy();
  const countConnections = promisify(server.getConnections.bind(server));
  await until(async () => (await countConnections()) === 0, "all connections have closed");
});

describe("keepalive", () => {
  /**
   * Opens a stream through a proxy that can drop all traffic, or queue the server's bytes as a slow link does.
   * The test controls the timers of grpc-js.
   */
  async function openThroughProxy(window: RpcWindow = "small") {
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
    onTestFinished(() => void vi.useRealTimers());
    const clock = new ManualClock();
    const server = await echo(clock);
    const network = { isDown: false, isSlow: false, queue: Buffer.alloc(0) };
    const toClient = new PassThrough();
    const proxy = createServer({ noDelay: true }, (socket) => {
      const upstream = connect({ port: server.port, host: "127.0.0.1", noDelay: true });
      onTestFinished(() => void upstream.destroy());
      socket
        .on("data", (chunk) => network.isDown || upstream.write(chunk))
        .on("error", () => undefined);
      upstream
        .on("data", (chunk: Buffer) => {
          if (network.isSlow) network.queue = Buffer.concat([network.queue, chunk]);
          else if (!network.isDown) toClient.write(chunk);
        })
        .on("error", () => undefined);
      toClient.pipe(socket);
    });
    const client = open(await portOf(proxy), { clock: new ManualClock(), window });
    await spinUntil(() => client.received.length > 0);
    /** Waits for two round trips, by which time both ends have received the acks of earlier pings. */
    const roundTrips = async (): Promise<void> => {
      for (const text of ["first", "second"]) {
        client.stream.send(Buffer.from(text));
        await spinUntil(() => client.received.at(-1) === text || client.ends.length > 0);
      }
    };
    const advance = async (ms: number): Promise<void> => {
      vi.advanceTimersByTime(ms);
      await clock.advance(ms);
    };
    /** Lets 100 ms pass on a link of 1 Mbit/s. An empty queue waits for the server, so a busy machine costs no time. */
    const trickle = async (): Promise<void> => {
      const stepBytes = 12_500;
      await spinUntil(() => network.queue.length > 0 || isSettled());
      toClient.write(network.queue.subarray(0, stepBytes));
      network.queue = network.queue.subarray(stepBytes);
      await loopbackRoundTrip();
      await advance(100);
    };
    /** Whether a message has arrived after the handshake, or a side has lost the stream. */
    const isSettled = (): boolean =>
      client.received.length > 1 || client.ends.length > 0 || server.ends.length > 0;
    return { client, server, network, roundTrips, advance, trickle, isSettled };
  }

  /** Completes a handshake on another connection, in which time bytes on loopback reach their readers. */
  async function loopbackRoundTrip(): Promise<void> {
    const { stream, received } = open((await echo()).port);
    await spinUntil(() => received.length > 0);
    stream.destroy();
  }

  test("keeps a stream open while a message takes 8 seconds to cross a slow link", async () => {
    const { client, server, network, trickle, isSettled } = await openThroughProxy();
    network.isSlow = true;
    server.streams[0]!.send(Buffer.alloc(1_000_000));
    while (!isSettled()) await trickle();
    expect([client.ends, server.ends]).toEqual([[], []]);
    expect(client.received[1]).toHaveLength(1_000_000);
  });

  test("reports a stream with the large window as lost on a slow link", async () => {
    const { client, server, network, trickle } = await openThroughProxy("large");
    network.isSlow = true;
    server.streams[0]!.send(Buffer.alloc(1_000_000));
    await spinUntil(() => network.queue.length >= 1_000_000);
    while (client.ends.length === 0 && client.received.length === 1) await trickle();
    expect(client.ends).toMatchObject([{ kind: "lost" }]);
  });

  test("keeps a stream open while the peer acknowledges pings", async () => {
    const { client, server, roundTrips, advance } = await openThroughProxy();
    for (let round = 0; round < 5; round += 1) {
      await advance(PING_MS);
      await roundTrips();
    }
    expect([client.ends, server.ends]).toEqual([[], []]);
  });

  test("tolerates an ack that arrives just before the timeout", async () => {
    const { client, server, roundTrips, advance } = await openThroughProxy();
    await advance(2 * PING_MS - 1);
    await roundTrips();
    expect([client.ends, server.ends]).toEqual([[], []]);
  });

  test("ends the stream on both sides as lost, not reset, when the network drops all traffic", async () => {
    const { client, server, network, advance } = await openThroughProxy();
    network.isDown = true;
    await advance(3 * PING_MS);
    await spinUntil(() => client.ends.length > 0 && server.ends.length > 0);
    expect([...client.ends, ...server.ends].map(({ kind }) => kind)).toEqual(["lost", "lost"]);
  });
});
