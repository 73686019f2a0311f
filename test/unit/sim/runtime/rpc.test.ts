import { beforeEach, describe, expect, test } from "vitest";
import type { RpcEnd, RpcService, RpcStream } from "../../../../src/base/rpc.ts";
import type { SimRpcHost } from "../../../../src/sim/runtime/rpc.ts";
import { CONTRACT_MAX_MESSAGE_BYTES, describeRpcContract } from "../../base/rpc-contract.ts";
import { SimNodes } from "../../../support/sim-nodes.ts";

describeRpcContract("SimRpcNet", () => {
  const nodes = new SimNodes(1, { maxMessageBytes: CONTRACT_MAX_MESSAGE_BYTES });
  const { net } = nodes;
  return Promise.resolve({
    listening: net.host("b"),
    opening: net.host("a"),
    host: "b",
    until: (condition) => nodes.until(condition),
    breakable: (port) => Promise.resolve({ port, break: () => net.breakConnections("a", "b") }),
    close: () => Promise.resolve(),
  });
});

const ADDRESS = { host: "b", port: 9093 };
const SERVICE = "test.Any/Exchange";

interface Observed {
  readonly messages: string[];
  readonly ends: RpcEnd["kind"][];
  opens: number;
  stream: RpcStream | null;
}

describe("SimRpcNet faults", () => {
  let nodes: SimNodes;
  let a: SimRpcHost;
  let b: SimRpcHost;
  let far: Observed;

  function observed(): Observed {
    return { messages: [], ends: [], opens: 0, stream: null };
  }

  function listenerOf(one: Observed) {
    return {
      onOpen: () => void (one.opens += 1),
      onMessage: (message: Buffer) => void one.messages.push(message.toString()),
      onEnd: ({ kind }: RpcEnd) => void one.ends.push(kind),
    };
  }

  const service: RpcService = () => ({
    kind: "admitted",
    response: Buffer.from("yes"),
    onStream: (stream) => {
      far = observed();
      far.stream = stream;
      return listenerOf(far);
    },
  });

  function open(): Observed {
    const near = observed();
    near.stream = a.open(ADDRESS, SERVICE, Buffer.from("a"), listenerOf(near));
    return near;
  }

  async function connect(): Promise<Observed> {
    const near = open();
    await nodes.until(() => near.opens === 1);
    return near;
  }

  beforeEach(async () => {
    nodes = new SimNodes();
    far = observed();
    a = nodes.net.host("a");
    b = nodes.net.host("b");
    await b.listen(ADDRESS, new Map([[SERVICE, service]]));
  });

  test("ends streams immediately when a process dies, and refuses new ones", async () => {
    const near = await connect();
    b.kill();
    await nodes.runFor(50);
    expect(near.ends).toEqual(["lost"]);
    const again = open();
    await nodes.runFor(50);
    expect(again.ends).toEqual(["refused"]);
    expect(far.ends).toEqual([]);
  });

  test("lets a killed process neither open streams nor send", async () => {
    const near = await connect();
    a.kill();
    near.stream!.send(Buffer.from("from beyond"));
    const ghost = open();
    ghost.stream!.send(Buffer.from("from beyond"));
    await nodes.runFor(1_000);
    expect([far.messages, far.opens, ghost.ends, ghost.opens]).toEqual([[], 0, [], 0]);
  });

  test("never delivers a timed-out opening, even after the link heals", async () => {
    nodes.net.links.block("a", "b");
    const near = open();
    await nodes.runFor(3_100);
    expect(near.ends).toEqual(["timedOut"]);
    nodes.net.links.healAll();
    await nodes.runFor(1_000);
    expect(far.stream).toBeNull();
  });

  test("sends no events to a killed process, and ends its streams at the peers", async () => {
    const near = await connect();
    a.kill();
    await nodes.runFor(50);
    expect(far.ends).toEqual(["reset"]);
    expect(near.ends).toEqual([]);
  });

  test("delivers an ordered prefix of the messages that a process sent before it died", async () => {
    const counts = new Set<number>();
    for (let seed = 1; seed <= 20; seed += 1) {
      nodes = new SimNodes(seed);
      [a, b] = [nodes.net.host("a"), nodes.net.host("b")];
      await b.listen(ADDRESS, new Map([[SERVICE, service]]));
      const near = await connect();
      for (let index = 0; index < 10; index += 1) near.stream!.send(Buffer.from(String(index)));
      a.kill();
      await nodes.runFor(50);
      expect(far.messages).toEqual(Array.from(far.messages, (_, index) => String(index)));
      expect(far.ends).toEqual(["reset"]);
      counts.add(far.messages.length);
    }
    expect(counts.size).toBeGreaterThan(3);
  });

  test("detects a power loss only by timeout, within four seconds", async () => {
    const near = await connect();
    b.powerOff();
    await nodes.runFor(1_900);
    expect(near.ends).toEqual([]);
    const again = open();
    await nodes.runFor(2_200);
    expect(near.ends).toEqual(["lost"]);
    await nodes.runFor(1_000);
    expect(again.ends).toEqual(["timedOut"]);
  });

  test("resets an old stream at its next message after the machine reboots", async () => {
    const near = await connect();
    b.powerOff();
    await nodes.runFor(100);
    b = nodes.net.host("b");
    near.stream!.send(Buffer.from("are you there?"));
    await nodes.runFor(50);
    expect(near.ends).toEqual(["lost"]);
    const again = open();
    await nodes.runFor(50);
    expect(again.ends).toEqual(["refused"]);
  });

  test("only delays messages during a short block, and only in the blocked direction", async () => {
    const near = await connect();
    nodes.net.links.block("a", "b");
    near.stream!.send(Buffer.from("one"));
    near.stream!.send(Buffer.from("two"));
    far.stream!.send(Buffer.from("the other way"));
    await nodes.runFor(1_000);
    expect([near.messages, far.messages]).toEqual([["the other way"], []]);
    expect(near.stream!.queuedBytes).toBe(6);
    nodes.net.links.heal("a", "b");
    await nodes.runFor(50);
    expect(far.messages).toEqual(["one", "two"]);
    await nodes.runFor(5_000);
    expect([near.ends, far.ends, near.stream!.queuedBytes]).toEqual([[], [], 0]);
  });

  test("breaks streams and times out openings during a long one-way block", async () => {
    const near = await connect();
    nodes.net.links.block("b", "a");
    const again = open();
    await nodes.runFor(4_100);
    expect([near.ends, far.opens, again.ends]).toEqual([["lost"], 0, ["timedOut"]]);
    nodes.net.links.healAll();
    await connect();
  });

  test("does not add up short blocks to a timeout", async () => {
    const near = await connect();
    for (let round = 0; round < 10; round += 1) {
      nodes.net.links.block("a", "b");
      await nodes.runFor(1_500);
      nodes.net.links.heal("a", "b");
      await nodes.runFor(100);
    }
    expect([near.ends, far.ends]).toEqual([[], []]);
  });

  test("blocks traffic between the groups of a partition, but not from other machines", async () => {
    nodes.net.links.partition([["a"], ["b", "c"]]);
    const blocked = open();
    const fromC = observed();
    nodes.net.host("c").open(ADDRESS, SERVICE, Buffer.from("c"), listenerOf(fromC));
    const fromD = observed();
    nodes.net.host("d").open(ADDRESS, SERVICE, Buffer.from("d"), listenerOf(fromD));
    await nodes.runFor(3_100);
    expect([blocked.ends, fromC.opens, fromD.opens]).toEqual([["timedOut"], 1, 1]);
  });

  test("delays one direction and preserves message order", async () => {
    const near = await connect();
    nodes.net.links.delay("a", "b", 500);
    near.stream!.send(Buffer.from("slow"));
    nodes.net.links.delay("a", "b", 0);
    near.stream!.send(Buffer.from("behind it"));
    far.stream!.send(Buffer.from("fast"));
    await nodes.runFor(400);
    expect([near.messages, far.messages]).toEqual([["fast"], []]);
    await nodes.runFor(200);
    expect(far.messages).toEqual(["slow", "behind it"]);
  });

  test("is deterministic for a given seed", async () => {
    const run = async () => {
      nodes = new SimNodes(7);
      [a, b] = [nodes.net.host("a"), nodes.net.host("b")];
      await b.listen(ADDRESS, new Map([[SERVICE, service]]));
      const near = await connect();
      for (let index = 0; index < 50; index += 1) near.stream!.send(Buffer.from("x"));
      await nodes.until(() => far.messages.length === 50);
      return nodes.clock.nowMs;
    };
    expect(await run()).toBe(await run());
  });
});
