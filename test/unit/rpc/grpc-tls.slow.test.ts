import { readFileSync } from "node:fs";
import { connect } from "node:net";
import { afterEach, beforeEach, describe, expect, onTestFinished, test } from "vitest";
import type { Listener } from "../../../src/base/net.ts";
import { PING_MS, type RpcEnd, type RpcTls } from "../../../src/base/rpc.ts";
import { GrpcRpc } from "../../../src/rpc/grpc-rpc.ts";
import { CONTRACT_MAX_MESSAGE_BYTES, describeRpcContract } from "../base/rpc-contract.ts";
import { proxies } from "./proxies.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { spinUntil } from "../../support/until.ts";

function pem(name: string): string {
  return readFileSync(`test/support/certificates/${name}`, "utf8");
}

/** Returns a TLS configuration that trusts `authority` and presents the certificate of `node`. */
function tlsOf(authority: "cluster" | "untrusted", node: "cluster" | "untrusted"): RpcTls {
  return {
    authorities: pem(`${authority}-authority.pem`),
    certificateChain: pem(`${node}-node.pem`),
    privateKey: pem(`${node}-node.key`),
  };
}

function rpcWith(tls: RpcTls | null): GrpcRpc {
  // The clock never advances, so that a stall of the machine cannot time a handshake out.
  return new GrpcRpc(
    { clock: new ManualClock() },
    { tls, maxMessageBytes: CONTRACT_MAX_MESSAGE_BYTES },
  );
}

describe("streams with mutual TLS", () => {
  let port: Listener;
  let acceptedCount: number;

  beforeEach(async () => {
    acceptedCount = 0;
    port = await rpcWith(tlsOf("cluster", "cluster")).listen(
      { host: "127.0.0.1", port: 0 },
      new Map([
        [
          "test.Any/Exchange",
          () => ({
            kind: "admitted",
            response: Buffer.from("welcome"),
            onStream: () => {
              acceptedCount += 1;
              return { onMessage: () => undefined, onEnd: () => undefined };
            },
          }),
        ],
      ]),
    );
  });

  afterEach(() => port.close());

  async function opened(tls: RpcTls | null, host = "127.0.0.1"): Promise<string> {
    const events: string[] = [];
    const address = { host, port: port.port };
    const stream = rpcWith(tls).open(address, "test.Any/Exchange", Buffer.from("me"), {
      onOpen: (hello) => void events.push(hello.toString()),
      onMessage: () => undefined,
      onEnd: (end: RpcEnd) => void events.push(end.kind),
    });
    await spinUntil(() => events.length > 0);
    stream.destroy();
    return events[0]!;
  }

  test("accepts a node of the cluster", async () => {
    expect(await opened(tlsOf("cluster", "cluster"))).toBe("welcome");
  });

  test("checks the server's certificate against the host name or IP address", async () => {
    const tls = tlsOf("cluster", "cluster");
    expect(await opened(tls, "localhost")).toBe("welcome");
    // This reaches the same listener, but the certificate does not name it.
    expect(await opened(tls, "::ffff:127.0.0.1")).toBe("lost");
  });

  test.each([
    ["with a certificate from another CA", tlsOf("cluster", "untrusted")],
    ["that does not trust our CA", tlsOf("untrusted", "cluster")],
    ["that uses plaintext", null],
  ])("rejects a client %s", async (_what, tls) => {
    expect(await opened(tls)).not.toBe("welcome");
    expect(acceptedCount).toBe(0);
  });

  test("closes a connection that sends garbage instead of a TLS handshake", async () => {
    const socket = connect(port.port, "127.0.0.1");
    let isClosed = false;
    socket.on("error", () => undefined).on("close", () => (isClosed = true));
    socket.write(Buffer.alloc(5_000, 0x41));
    socket.resume();
    await spinUntil(() => isClosed);
    expect(acceptedCount).toBe(0);
  });
});

test("the listener drops a TLS connection only once nothing arrives on it", async () => {
  const tls = tlsOf("cluster", "cluster");
  const clock = new ManualClock();
  const events: string[] = [];
  const listener = {
    onMessage: () => void events.push("message"),
    onEnd: ({ kind }: RpcEnd) => void events.push(kind),
  };
  const admission = {
    kind: "admitted",
    response: Buffer.from("welcome"),
    onStream: () => listener,
  } as const;
  const services = new Map([["test.Any/Exchange", () => admission]]);
  const server = await new GrpcRpc({ clock }, { tls }).listen(
    { host: "127.0.0.1", port: 0 },
    services,
  );
  onTestFinished(() => server.close());
  const ignored = { onMessage: () => undefined, onEnd: () => undefined };
  const stream = rpcWith(tls).open(server, "test.Any/Exchange", Buffer.from("me"), ignored);
  for (let count = 1; count <= 4; count += 1) {
    stream.send(Buffer.from("x"));
    await spinUntil(() => events.length >= count);
    await clock.advance(PING_MS);
  }
  await clock.advance(3 * PING_MS);
  await spinUntil(() => events.at(-1) !== "message");
  expect(events).toEqual(["message", "message", "message", "message", "lost"]);
});

describeRpcContract("GrpcRpc with TLS", () => {
  const rpc = rpcWith(tlsOf("cluster", "cluster"));
  return Promise.resolve({
    listening: rpc,
    opening: rpc,
    host: "127.0.0.1",
    until: spinUntil,
    ...proxies(),
  });
});
