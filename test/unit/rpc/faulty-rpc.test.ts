import { expect, test } from "vitest";
import { ZERO_UUID } from "../../../src/base/ids.ts";
import type { RpcEnd, RpcStream } from "../../../src/base/rpc.ts";
import { encodeHello } from "../../../src/rpc/hello.ts";
import { FaultyRpc } from "../../../src/rpc/faulty-rpc.ts";
import { SimNodes } from "../../model/sim/sim-nodes.ts";

const SERVICE = "test.Echo/Exchange";
const BOTH = [
  { from: 1, to: 2 },
  { from: 2, to: 1 },
];

class Side {
  readonly told: string[] = [];
  readonly ends: RpcEnd["kind"][] = [];
  stream: RpcStream | null = null;
  readonly listener = {
    onOpen: () => void this.told.push("open"),
    onMessage: (message: Buffer) => void this.told.push(message.toString()),
    onEnd: ({ kind }: RpcEnd) => void this.ends.push(kind),
  };
  say(text: string): void {
    this.stream!.send(Buffer.from(text));
  }
}

function hello(nodeId: number): Buffer {
  return encodeHello({
    ...{ nodeId, clusterId: "c", directoryId: ZERO_UUID, brokerEpoch: null, address: null },
  });
}

/** Node 2 listens, node 1 opens; which of them minds cuts is the test's choice. */
async function world(minding: readonly number[] = [1, 2]) {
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
          answer: hello(2),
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
    cut: (cuts: readonly { from: number; to: number }[]) => {
      for (const nodeId of minding) rpcs[nodeId - 1]!.setBlockedLinks(cuts);
    },
    open: () => {
      const side = new Side();
      side.stream = rpcs[0]!.open({ host: "two", port: 1000 }, SERVICE, hello(1), side.listener);
      return side;
    },
  };
}

test("without a cut it adds nothing", async () => {
  const { run, open, accepted } = await world();
  const near = open();
  near.say("hello");
  await run(100);
  accepted[0]!.say("welcome");
  near.stream!.end();
  await run(100);
  expect(near).toMatchObject({ told: ["open"], ends: [] });
  expect(accepted[0]).toMatchObject({ told: ["hello"], ends: ["ended"] });
});

test("a short cut is silence: what was said in it arrives afterwards, in order", async () => {
  const { run, open, accepted, cut } = await world();
  const near = open();
  await run(100);
  cut(BOTH);
  near.say("one");
  near.say("two");
  accepted[0]!.say("three");
  expect(near.stream!.queuedBytes).toBe(6);
  await run(1_000);
  expect(accepted[0]!.told).toEqual([]);
  cut([]);
  await run(100);
  expect(accepted[0]).toMatchObject({ told: ["one", "two"], ends: [] });
  expect(near).toMatchObject({ told: ["open", "three"], ends: [] });
  expect(near.stream!.queuedBytes).toBe(0);
});

test.each([[[1, 2]], [[1]], [[2]]])(
  "a cut that lasts loses the connection, and no other comes to be, if nodes %j mind it",
  async (minding) => {
    const { run, open, accepted, cut } = await world(minding);
    const near = open();
    await run(100);
    cut(BOTH);
    await run(3_900);
    expect([...near.ends, ...accepted[0]!.ends]).toEqual([]);
    await run(200);
    expect([near.ends, accepted[0]!.ends]).toEqual([["lost"], ["lost"]]);
    const next = open();
    next.say("does anybody hear me?");
    await run(3_100);
    expect(next).toMatchObject({ told: [], ends: ["timedOut"] });
    expect(accepted).toHaveLength(1);
    cut([]);
    const last = open();
    await run(100);
    expect(last.told).toEqual(["open"]);
  },
);

test("one direction: the other side is still heard, until answers are missed", async () => {
  const { run, open, accepted, cut } = await world();
  const near = open();
  await run(100);
  cut([{ from: 1, to: 2 }]);
  near.say("unheard");
  accepted[0]!.say("heard");
  await run(100);
  expect(near.told).toEqual(["open", "heard"]);
  expect(accepted[0]!.told).toEqual([]);
  await run(4_000);
  expect([near.ends, accepted[0]!.ends]).toEqual([["lost"], ["lost"]]);
});

test("a death behind a cut is not seen: silence, and no refusal (R16)", async () => {
  const { run, open, accepted, cut } = await world();
  const near = open();
  await run(100);
  cut(BOTH);
  accepted[0]!.stream!.destroy();
  await run(1_000);
  expect(near.ends).toEqual([]);
  await run(3_000);
  expect(near.ends).toEqual(["lost"]);
});

test("whoever waits for an answer when the cut is mended need not wait any longer", async () => {
  const { run, open, cut } = await world();
  cut(BOTH);
  const near = open();
  await run(100);
  cut([]);
  expect(near.ends).toEqual(["lost"]);
});
