import { once } from "node:events";
import { createServer as createHttp2Server, type ServerHttp2Stream } from "node:http2";
import { type AddressInfo, connect, createServer, type Server as NetServer } from "node:net";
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
import { describe, expect, onTestFinished, test } from "vitest";
import { type Clock, SystemClock } from "../../../src/base/clock.ts";
import type { RpcEnd, RpcService } from "../../../src/base/rpc.ts";
import { GrpcRpc } from "../../../src/rpc/grpc-rpc.ts";
import { HELLO_HEADER } from "../../../src/rpc/grpc-wire.ts";
import { ManualClock } from "../base/manual-clock.ts";
import { turnUntil } from "../../support/until.ts";

const SERVICE = "test.Echo/Exchange";
const TEXTS = ["one", "", "x".repeat(3 * 1024 * 1024), "last"];

const asItIs = (bytes: Buffer): Buffer => bytes;

function helloWith(text: string): Metadata {
  const metadata = new Metadata();
  metadata.set(HELLO_HEADER, Buffer.from(text));
  return metadata;
}

/** A stream of ours, and all that it is told. */
function open(port: number, options: { clock?: Clock; host?: string } = {}) {
  const { clock = new SystemClock(), host = "127.0.0.1" } = options;
  const told: string[] = [];
  const ends: RpcEnd[] = [];
  const rpc = new GrpcRpc({ clock }, { tls: null });
  const stream = rpc.open({ host, port }, SERVICE, Buffer.from("me"), {
    onOpen: (answer) => void told.push(answer.toString()),
    onMessage: (message) => void told.push(message.toString()),
    onEnd: (end) => void ends.push(end),
  });
  onTestFinished(() => stream.destroy());
  return { stream, told, ends };
}

/** A port of ours that sends back what it gets. */
async function echo(clock: Clock = new SystemClock()) {
  const ends: RpcEnd[] = [];
  const service: RpcService = ({ bytes }) => ({
    kind: "admitted",
    response: Buffer.from(`welcome ${bytes.toString()}`),
    onStream: (stream) => ({
      onMessage: (message) => stream.send(message),
      onEnd: (end) => void ends.push(end),
    }),
  });
  const rpc = new GrpcRpc({ clock }, { tls: null });
  const listener = await rpc.listen({ host: "127.0.0.1", port: 0 }, new Map([[SERVICE, service]]));
  onTestFinished(() => listener.close());
  return { port: listener.port, ends };
}

async function portOf(server: NetServer): Promise<number> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

describe("beside gRPC's own implementation", () => {
  async function theirs(handler: (call: ServerDuplexStream<Buffer, Buffer>) => void) {
    const server = new Server();
    server.register<Buffer, Buffer>(`/${SERVICE}`, handler, asItIs, asItIs, "bidi");
    onTestFinished(() => server.forceShutdown());
    const bind = promisify(server.bindAsync.bind(server));
    return await bind("127.0.0.1:0", ServerCredentials.createInsecure());
  }

  test("its client is served", async () => {
    const { port, ends } = await echo();
    const client = new Client(`127.0.0.1:${port}`, credentials.createInsecure());
    onTestFinished(() => client.close());
    const call = client.makeBidiStreamRequest(`/${SERVICE}`, asItIs, asItIs, helloWith("them"));
    const told: string[] = [];
    call.on("metadata", (metadata: Metadata) => told.push(String(metadata.get(HELLO_HEADER))));
    call.on("data", (message: Buffer) => told.push(message.toString()));
    for (const text of TEXTS) call.write(Buffer.from(text));
    call.end();
    const [{ code }] = (await once(call, "status")) as [StatusObject];
    await turnUntil(() => told.length > TEXTS.length);
    expect([code, told]).toEqual([status.OK, ["welcome them", ...TEXTS]]);
    expect(ends.map(({ kind }) => kind)).toEqual(["ended"]);
  });

  test("its server serves us", async () => {
    const port = await theirs((call) => {
      call.sendMetadata(helloWith(`welcome ${String(call.metadata.get(HELLO_HEADER))}`));
      call.on("data", (message: Buffer) => {
        call.write(message);
        if (message.toString() === "last") call.end();
      });
    });
    const { stream, told, ends } = open(port);
    for (const text of TEXTS) stream.send(Buffer.from(text));
    await turnUntil(() => ends.length > 0);
    expect([told, ends[0]!.kind]).toEqual([["welcome me", ...TEXTS], "ended"]);
  });

  test("its refusal is understood", async () => {
    const details = "100 % über: id=1";
    const port = await theirs((call) =>
      call.emit("error", { code: status.PERMISSION_DENIED, details }),
    );
    const { ends } = open(port);
    await turnUntil(() => ends.length > 0);
    expect(ends).toEqual([{ kind: "rejected", message: details }]);
  });
});

describe("a stream to what is no node", () => {
  const ADMITTED = { ":status": 200, [HELLO_HEADER]: "" };

  test.each<[string, RpcEnd["kind"], (stream: ServerHttp2Stream) => void]>([
    ["answers 404", "rejected", (stream) => stream.respond({ ":status": 404 })],
    [
      "ends without a status",
      "lost",
      (stream) => {
        stream.respond(ADMITTED);
        stream.end();
      },
    ],
    [
      "says that all is well in the middle of a message",
      "lost",
      (stream) => {
        stream.respond(ADMITTED, { waitForTrailers: true });
        stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" }));
        stream.end(Buffer.from("0000000002ff", "hex"));
      },
    ],
  ])("that %s is %s", async (_what, kind, answer) => {
    const server = createHttp2Server().on("stream", (stream) => {
      stream.on("error", () => undefined);
      answer(stream);
    });
    const { ends } = open(await portOf(server));
    await turnUntil(() => ends.length > 0);
    expect(ends.map((end) => end.kind)).toEqual([kind]);
  });

  test("that says nothing times out", async () => {
    const clock = new ManualClock();
    const { ends } = open(await portOf(createServer((socket) => socket.resume())), { clock });
    await clock.advance(2_999);
    expect(ends).toEqual([]);
    await clock.advance(1);
    expect(ends.map(({ kind }) => kind)).toEqual(["timedOut"]);
  });

  test("by a name that cannot be is lost", async () => {
    const { ends } = open((await echo()).port, { host: `localhost\0${"x".repeat(300)}` });
    await turnUntil(() => ends.length > 0);
    expect(ends[0]!.kind).toBe("lost");
  });

  test("by a name is refused as by an address (R16)", async () => {
    const server = createServer();
    const port = await portOf(server);
    server.close();
    const { ends } = open(port, { host: "localhost" });
    await turnUntil(() => ends.length > 0);
    expect(ends[0]!.kind).toBe("refused");
  });
});

describe("pings", () => {
  test("blame nobody for a stall of this process", async () => {
    const clock = new ManualClock();
    const { stream, told, ends } = open((await echo()).port, { clock });
    await turnUntil(() => told.length > 0);
    // The ping, and before the event loop has turned, a stall.
    void clock.stall(2_000);
    await clock.stall(5_000);
    stream.send(Buffer.from("still there?"));
    await turnUntil(() => told.length > 1 || ends.length > 0);
    expect(ends).toEqual([]);
  });

  test("tell both ends of a network that has fallen silent", async () => {
    const clock = new ManualClock();
    const far = await echo(clock);
    let isCut = false;
    const network = createServer((near) => {
      const onward = connect(far.port, "127.0.0.1");
      onTestFinished(() => void onward.destroy());
      near.on("data", (chunk) => isCut || onward.write(chunk)).on("error", () => undefined);
      onward.on("data", (chunk) => isCut || near.write(chunk)).on("error", () => undefined);
    });
    const near = open(await portOf(network), { clock });
    await turnUntil(() => near.told.length > 0);
    isCut = true;
    await clock.advance(3_999);
    expect([near.ends, far.ends]).toEqual([[], []]);
    await clock.advance(1);
    const end = { kind: "lost", message: "no answer to a ping in 2000 ms" };
    expect([near.ends, far.ends, clock.pendingCount]).toEqual([[end], [end], 0]);
  });
});
