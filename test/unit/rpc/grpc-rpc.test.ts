import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import {
  LOOKUP_TIMED_OUT,
  OPEN_TIMED_OUT,
  OPEN_TIMEOUT_MS,
  type RpcEnd,
} from "../../../src/base/rpc.ts";
import { GrpcRpc } from "../../../src/rpc/grpc-rpc.ts";
import { CONTRACT_MAX_MESSAGE_BYTES, describeRpcContract } from "../base/rpc-contract.ts";
import { proxies } from "./proxies.ts";
import { hostWithHeldLookups } from "../../support/held-lookups.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { spinUntil } from "../../support/until.ts";

describeRpcContract("GrpcRpc", () => {
  // The clock never advances, so that a stall of the machine cannot time a handshake out.
  const rpc = new GrpcRpc(
    { clock: new ManualClock() },
    { tls: null, maxMessageBytes: CONTRACT_MAX_MESSAGE_BYTES },
  );
  return Promise.resolve({
    listening: rpc,
    opening: rpc,
    host: "127.0.0.1",
    until: spinUntil,
    ...proxies(),
  });
});

test("a lookup outlasts the attempt that has started it, and a changed address is found", async () => {
  const { host, held, respond } = hostWithHeldLookups();
  const clock = new ManualClock();
  const rpc = new GrpcRpc({ clock }, { tls: null });
  const server = await rpc.listen({ host: "127.0.0.1", port: 0 }, new Map());
  onTestFinished(() => server.close());
  // The server has no service, so it rejects each stream that reaches it.
  const attempt = () =>
    new Promise<RpcEnd>((resolve) => {
      rpc.open({ host, port: server.port }, "test.Any/Exchange", Buffer.from("me"), {
        onMessage: () => undefined,
        onEnd: resolve,
      });
    });

  const first = attempt();
  await spinUntil(() => held.length === 1);
  await clock.advance(OPEN_TIMEOUT_MS);
  expect(await first).toBe(LOOKUP_TIMED_OUT);
  // The server does not listen on this address.
  respond("::1");
  expect((await attempt()).kind).toMatch(/refused|lost/);
  respond("127.0.0.1");
  expect((await attempt()).kind).toBe("rejected");
});

test("the time limit of the handshake starts when the lookup has ended", async () => {
  const { host, held, respond } = hostWithHeldLookups();
  const silent = createServer((socket) => socket.on("error", () => undefined).resume());
  await once(silent.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void silent.close());
  const clock = new ManualClock();
  const ends: RpcEnd[] = [];
  const address = { host, port: (silent.address() as AddressInfo).port };
  new GrpcRpc({ clock }, { tls: null }).open(address, "test.Any/Exchange", Buffer.from("me"), {
    onMessage: () => undefined,
    onEnd: (end) => void ends.push(end),
  });
  await spinUntil(() => held.length === 1);
  await clock.advance(OPEN_TIMEOUT_MS - 1);
  respond("127.0.0.1");
  await clock.advance(OPEN_TIMEOUT_MS - 1);
  expect(ends).toEqual([]);
  await clock.advance(1);
  expect(ends).toEqual([OPEN_TIMED_OUT]);
});
