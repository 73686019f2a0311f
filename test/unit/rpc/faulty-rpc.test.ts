import { expect, test, vi } from "vitest";
import { ZERO_UUID } from "../../../src/base/ids.ts";
import type { RpcEnd, RpcStream } from "../../../src/base/rpc.ts";
import { encodeHello } from "../../../src/rpc/hello.ts";
import { FaultyRpc, type LinkFault } from "../../../src/rpc/faulty-rpc.ts";
import { SimNodes } from "../../support/sim-nodes.ts";

const SERVICE = "test.Echo/Exchange";
const BOTH = [
  { from: 1, to: 2 },
  { from: 2, to: 1 },
];

class Side {
  readonly received: string[] = [];
  readonly ends: RpcEnd["kind"][] = [];
  stream: RpcStream | null = null;
  readonly listener = {
    onOpen: () => void this.received.push("open"),
    onMessage: (message: Buffer) => void this.received.push(message.toString()),
    onEnd: ({ kind }: RpcEnd) => void this.ends.push(kind),
  };
  send(text: string): void {
    this.stream!.send(Buffer.from(text));
  }
}

function hello(nodeId: number): Buffer {
  return encodeHello({
    nodeId,
    clusterId: "c",
    directoryId: ZERO_UUID,
    brokerEpoch: null,
    address: null,
  });
}

/** Sets up node 1 as the client and node 2 as the server. Only the `enforcing` nodes apply blocked links. */
async function world(enforcing: readonly number[] = [1, 2]) {
  const sim = new SimNodes();
  const nodes = [{ nodeId: 2, host: "two", port: 1000 }];
  const rpcs = ["one", "two"].map(
    (name, index) => new FaultyRpc(sim.process(name), { nodeId: index + 1, nodes }),
  );
  const accepted: Side[] = [];
  await rpcs[1]!.listen(
    { host: "two", port: 1000 },
    new Map([
      [
        SERVICE,
        () => ({
          kind: "admitted" as const,
          response: hello(2),
          onStream: (stream: RpcStream) => {
            const side = new Side();
            side.stream = stream;
            accepted.push(side);
            return side.listener;
          },
        }),
      ],
    ]),
  );
  return {
    accepted,
    run: (ms: number) => sim.runFor(ms),
    block: (links: readonly LinkFault[]) => {
      for (const nodeId of enforcing) rpcs[nodeId - 1]!.setLinkFaults(links);
    },
    open: () => {
      const side = new Side();
      side.stream = rpcs[0]!.open({ host: "two", port: 1000 }, SERVICE, hello(1), side.listener);
      return side;
    },
  };
}

test("passes everything through while no link is blocked", async () => {
  const { run, open, accepted } = await world();
  const client = open();
  client.send("hello");
  await run(100);
  accepted[0]!.send("welcome");
  client.stream!.end();
  await run(100);
  expect(client).toMatchObject({ received: ["open"], ends: [] });
  expect(accepted[0]).toMatchObject({ received: ["hello"], ends: ["ended"] });
});

test("holds messages during a short partition and then delivers them in order", async () => {
  const { run, open, accepted, block } = await world();
  const client = open();
  await run(100);
  block(BOTH);
  client.send("one");
  client.send("two");
  accepted[0]!.send("three");
  expect(client.stream!.queuedBytes).toBe(6);
  await run(1_000);
  expect(accepted[0]!.received).toEqual([]);
  block([]);
  await run(100);
  expect(accepted[0]).toMatchObject({ received: ["one", "two"], ends: [] });
  expect(client).toMatchObject({ received: ["open", "three"], ends: [] });
  expect(client.stream!.queuedBytes).toBe(0);
});

test("delays one direction once, in order, and still delivers after the sender has closed", async () => {
  const { run, open, accepted, block } = await world();
  const client = open();
  await run(100);
  block([{ from: 1, to: 2, latencyMs: 500 }]);
  client.send("one");
  accepted[0]!.send("reply");
  await run(300);
  expect(client.received).toEqual(["open", "reply"]);
  client.send("two");
  client.stream!.end();
  await run(150);
  expect(accepted[0]!.received).toEqual([]);
  await run(150);
  expect(accepted[0]).toMatchObject({ received: ["one"], ends: [] });
  await run(300);
  expect(accepted[0]).toMatchObject({ received: ["one", "two"], ends: ["ended"] });
});

test("delivers delayed messages at once when the latency is removed", async () => {
  const { run, open, accepted, block } = await world();
  const client = open();
  await run(100);
  block([{ from: 1, to: 2, latencyMs: 60_000 }]);
  client.send("one");
  await run(100);
  block([]);
  expect(accepted[0]!.received).toEqual(["one"]);
});

test.each([[[1, 2]], [[1]], [[2]]])(
  "ends the stream and blocks new ones during a long partition enforced by nodes %j",
  async (enforcing) => {
    const { run, open, accepted, block } = await world(enforcing);
    const client = open();
    await run(100);
    block(BOTH);
    await run(3_900);
    expect([...client.ends, ...accepted[0]!.ends]).toEqual([]);
    await run(200);
    // A node that does not enforce the partition sees the other node close the connection.
    const end = enforcing.includes(2) ? "lost" : "reset";
    expect([client.ends, accepted[0]!.ends]).toEqual([["lost"], [end]]);
    const next = open();
    next.send("never delivered");
    await run(3_100);
    expect(next).toMatchObject({ received: [], ends: ["timedOut"] });
    expect(accepted).toHaveLength(1);
    block([]);
    const last = open();
    await run(100);
    expect(last.received).toEqual(["open"]);
  },
);

test("delivers in the open direction of a one-way partition until the keepalive times out", async () => {
  const { run, open, accepted, block } = await world();
  const client = open();
  await run(100);
  block([{ from: 1, to: 2 }]);
  client.send("blocked");
  accepted[0]!.send("delivered");
  await run(100);
  expect(client.received).toEqual(["open", "delivered"]);
  expect(accepted[0]!.received).toEqual([]);
  await run(4_000);
  expect([client.ends, accepted[0]!.ends]).toEqual([["lost"], ["lost"]]);
});

test("hides a peer's crash behind a partition until the keepalive times out", async () => {
  const { run, open, accepted, block } = await world();
  const client = open();
  await run(100);
  block(BOTH);
  accepted[0]!.stream!.destroy();
  await run(1_000);
  expect(client.ends).toEqual([]);
  await run(3_000);
  expect(client.ends).toEqual(["lost"]);
});

test("fails a pending open as soon as the partition heals", async () => {
  const { run, open, block } = await world();
  block(BOTH);
  const client = open();
  await run(100);
  block([]);
  expect(client.ends).toEqual(["lost"]);
});

test("passes the HTTP/2 window on", () => {
  const process = new SimNodes().process("one");
  const open = vi.spyOn(process.rpc, "open");
  const rpc = new FaultyRpc(process, { nodeId: 1, nodes: [] });
  rpc.open({ host: "two", port: 1000 }, SERVICE, hello(1), new Side().listener, "large");
  expect(open.mock.lastCall?.at(-1)).toBe("large");
});
