import { once } from "node:events";
import { readFileSync } from "node:fs";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import { createServer as createTlsServer } from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import { OPEN_TIMED_OUT, OPEN_TIMEOUT_MS, type RpcEnd } from "../../../src/base/rpc.ts";
import { GrpcRpc } from "../../../src/rpc/grpc-rpc.ts";
import { ManualClock } from "../../support/manual-clock.ts";

const pem = (name: string): string => readFileSync(`test/support/certificates/${name}`, "utf8");
const TLS = {
  authorities: pem("cluster-authority.pem"),
  certificateChain: pem("cluster-node.pem"),
  privateKey: pem("cluster-node.key"),
};

const tlsServer = (): Server =>
  createTlsServer({ cert: TLS.certificateChain, key: TLS.privateKey, ALPNProtocols: ["h2"] });

test.for([
  { stage: "the HTTP/2 handshake", tls: null, serve: createServer, event: "connection" },
  { stage: "the TLS handshake", tls: TLS, serve: createServer, event: "connection" },
  { stage: "the HTTP/2 handshake over TLS", tls: TLS, serve: tlsServer, event: "secureConnection" },
])("closes an attempt whose peer is silent in $stage", async ({ tls, serve, event }) => {
  const server = serve();
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const clock = new ManualClock();
  const ends: RpcEnd[] = [];
  const address = { host: "127.0.0.1", port: (server.address() as AddressInfo).port };
  new GrpcRpc({ clock }, { tls }).open(address, "test.Any/Exchange", Buffer.from("me"), {
    onMessage: () => undefined,
    onEnd: (end) => void ends.push(end),
  });
  const [socket] = (await once(server, event)) as [Socket];
  onTestFinished(() => void socket.destroy());
  const closed = new Promise((resolve) => socket.on("error", () => undefined).on("close", resolve));
  await once(socket, "data");

  await clock.advance(OPEN_TIMEOUT_MS);
  expect(ends).toEqual([OPEN_TIMED_OUT]);
  await closed;
});
