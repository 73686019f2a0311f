import { beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { InvariantError } from "../../../../src/base/assert.ts";
import { uuidFromBytes } from "../../../../src/base/ids.ts";
import { SILENT_LOGGER } from "../../../../src/base/logger.ts";
import { TimerQueue } from "../../../../src/base/timer-queue.ts";
import { CONTROLLER_APIS } from "../../../../src/protocol/apis.ts";
import { KafkaError, ProtocolError } from "../../../../src/protocol/errors/kafka-error.ts";
import { encodeHello, type Hello } from "../../../../src/rpc/hello.ts";
import type { LeaderAndEpoch } from "../../../../src/raft/raft-client.ts";
import type {
  ControllerResponse,
  ControllerRequest,
} from "../../../../src/server/controller/apis.ts";
import type { DisconnectedBroker } from "../../../../src/server/controller/fencing/broker-fencer.ts";
import { FailureDetector } from "../../../../src/server/controller/fencing/failure-detector.ts";
import { ControlClient } from "../../../../src/server/peers/control-client.ts";
import { CONTROL_SERVICE } from "../../../../src/server/peers/control-codec.ts";
import { ControlServer } from "../../../../src/server/peers/control-server.ts";
import { INDIRECT_PROBE_SERVICE, Reachability } from "../../../../src/server/peers/reachability.ts";
import { SimNodes } from "../../../support/sim-nodes.ts";

const PORT = 9093;

function addressOf(id: number) {
  return { host: `node-${id}`, port: PORT };
}

/** The default handler: responds with the request body reversed. */
function reversed({ body }: ControllerRequest): Promise<ControllerResponse> {
  return Promise.resolve({ lastOffset: body.length, body: Buffer.from(body).reverse() });
}

function request(text: string): ControllerRequest {
  return { apiKey: 63, apiVersion: 1, body: Buffer.from(text) };
}

describe("the control stream", () => {
  let nodes: SimNodes;
  /** The quorum leader as all nodes know it. */
  let leader: LeaderAndEpoch;

  beforeEach(() => {
    nodes = new SimNodes();
    leader = { leaderId: 1, leaderEpoch: 5 };
  });

  function helloOf(nodeId: number, brokerEpoch: number | null = null): Hello {
    const directoryId = uuidFromBytes(Buffer.alloc(16, nodeId));
    const clusterId = "4L6g3nShT-eMCtK--X86sw";
    return { clusterId, nodeId, directoryId, brokerEpoch, address: addressOf(nodeId) };
  }

  async function controller(nodeId: number, knownLeader: () => LeaderAndEpoch = () => leader) {
    const { rpc, clock } = nodes.process(`node-${nodeId}`);
    const requests: [from: number, body: string][] = [];
    const fenced: DisconnectedBroker[] = [];
    const warnings: string[] = [];
    const warn = (_fields: object, text: string) => void warnings.push(text);
    const state = { serve: reversed, activeIds: [] as number[], hasRaftStream: false };
    const failureDetector = new FailureDetector(
      { rpc, clock },
      {
        hello: () => helloOf(nodeId),
        addressOf,
        hasControlStream: (brokerId) => server.hasStreamFrom(brokerId),
        hasRaftStream: () => state.hasRaftStream,
        fencer: () => ({ fenceDisconnectedBroker: (gone) => void fenced.push(gone) }),
      },
    );
    const server: ControlServer = new ControlServer(
      { rpc, clock, logger: { ...SILENT_LOGGER, warn } },
      {
        activeBrokers: () =>
          state.activeIds.map((brokerId) => ({ brokerId, address: addressOf(brokerId) })),
        hello: () => helloOf(nodeId),
        leader: knownLeader,
        serve: (received, from) => {
          requests.push([from.nodeId, received.body.toString()]);
          return state.serve(received);
        },
        failureDetector,
      },
    );
    await rpc.listen(addressOf(nodeId), new Map([[CONTROL_SERVICE, server.service]]));
    const kill = (): void => {
      clock.kill();
      rpc.kill();
    };
    return { failureDetector, rpc, requests, fenced, warnings, state, kill };
  }

  async function broker(nodeId: number, brokerEpoch: () => number | null = () => 40) {
    const { rpc, clock } = nodes.process(`node-${nodeId}`);
    const hello = () => helloOf(nodeId, brokerEpoch());
    const { service } = new Reachability({ rpc, clock, logger: SILENT_LOGGER, hello, addressOf });
    const port = await rpc.listen(addressOf(nodeId), new Map([[INDIRECT_PROBE_SERVICE, service]]));
    const client = new ControlClient(
      {
        rpc,
        clock,
        logger: SILENT_LOGGER,
        random: nodes.random.fork(`${nodeId}`),
        timers: new TimerQueue(clock),
      },
      { hello, leader: () => leader, addressOf },
    );
    const kill = (): void => {
      clock.kill();
      rpc.kill();
    };
    return { client, rpc, port, kill };
  }

  /** Runs the simulation until the promise settles, and returns its value or error. */
  async function outcomeOf<T>(promise: Promise<T>): Promise<T | KafkaError> {
    let outcome: T | KafkaError | undefined;
    promise.then(
      (value) => (outcome = value),
      (error: unknown) => (outcome = error as KafkaError),
    );
    await nodes.until(() => outcome !== undefined);
    return outcome!;
  }

  test("matches responses to requests in any order", async () => {
    const { state } = await controller(1);
    const waiting: (() => void)[] = [];
    state.serve = (received) =>
      new Promise((resolve) => waiting.push(() => resolve(reversed(received))));
    const { client } = await broker(9);
    const responses = ["abc", "de", ""].map((text) => client.request(request(text), 5_000));
    await nodes.until(() => waiting.length === 3);
    for (const respond of waiting.reverse()) respond();
    const all = (await outcomeOf(Promise.all(responses))) as ControllerResponse[];
    expect(all.map(({ lastOffset, body }) => [lastOffset, body.toString()])).toEqual([
      [3, "cba"],
      [2, "ed"],
      [0, ""],
    ]);
  });

  test("rejects AlterPartition from a broker that has just become unreachable, and warns once", async () => {
    const { state, warnings } = await controller(1);
    state.activeIds = [8, 9];
    const other = await broker(8);
    const { client } = await broker(9);
    const alter = (from: ControlClient) =>
      outcomeOf(
        from.request({ ...request(""), apiKey: CONTROLLER_APIS.alterPartition.key }, 5_000),
      );
    await alter(other.client);
    expect(await alter(client)).toMatchObject({ lastOffset: 0 });
    const remove = nodes.net.addFirewallRule({
      machine: "node-9",
      direction: "inbound",
      action: "reset",
    });
    expect(await alter(client)).toMatchObject({ errorName: "NOT_CONTROLLER" });
    expect(await alter(client)).toMatchObject({ errorName: "NOT_CONTROLLER" });
    expect(warnings).toEqual([expect.stringContaining("broker 9 at node-9:9093")]);
    remove();
    expect(await alter(client)).toMatchObject({ lastOffset: 0 });
  });

  test("returns a null offset for a request that wrote no records", async () => {
    const { state } = await controller(1);
    state.serve = () => Promise.resolve({ lastOffset: null, body: Buffer.from("x") });
    const { client } = await broker(9);
    expect(await outcomeOf(client.request(request(""), 5_000))).toMatchObject({ lastOffset: null });
  });

  test.each([
    [
      new KafkaError("BROKER_ID_NOT_REGISTERED", "Unknown broker"),
      "BROKER_ID_NOT_REGISTERED",
      "Unknown broker",
    ],
    [new ProtocolError("truncated", "too short"), "INVALID_REQUEST", "too short"],
    [new Error("a bug"), "UNKNOWN_SERVER_ERROR", "Unexpected error on the controller"],
  ])("returns the error name and message of %s", async (error, name, message) => {
    const { state } = await controller(1);
    state.serve = () => Promise.reject(error);
    const { client } = await broker(9);
    const outcome = await outcomeOf(client.request(request("x"), 5_000));
    expect(outcome).toBeInstanceOf(KafkaError);
    expect(outcome).toMatchObject({ errorName: name, message });
  });

  test("passes a failed assertion on to the controller's process", async () => {
    const error = new InvariantError("a bug");
    const unhandled = new Promise((resolve) => {
      process.on("unhandledRejection", resolve);
      onTestFinished(() => void process.off("unhandledRejection", resolve));
    });
    const { state } = await controller(1);
    state.serve = () => Promise.reject(error);
    const { client } = await broker(9);
    const outcome = await outcomeOf(client.request(request("x"), 500));
    expect(outcome).toMatchObject({ errorName: "REQUEST_TIMED_OUT" });
    expect(await unhandled).toBe(error);
  });

  test("times out a request and ignores its late response", async () => {
    const { state } = await controller(1);
    let respond = (): void => undefined;
    state.serve = (received) =>
      new Promise((resolve) => (respond = () => resolve(reversed(received))));
    const { client } = await broker(9);
    const outcome = await outcomeOf(client.request(request("x"), 500));
    expect(outcome).toMatchObject({ errorName: "REQUEST_TIMED_OUT" });
    respond();
    state.serve = reversed;
    expect(await outcomeOf(client.request(request("ab"), 500))).toMatchObject({ lastOffset: 2 });
  });

  test("rejects a request if no leader is known", async () => {
    leader = { leaderId: null, leaderEpoch: 5 };
    const { client } = await broker(9);
    await expect(client.request(request("x"), 5_000)).rejects.toMatchObject({
      errorName: "NOT_CONTROLLER",
    });
  });

  test("returns NOT_CONTROLLER if the controller is down, because nothing was executed", async () => {
    const { client } = await broker(9);
    const outcome = await outcomeOf(client.request(request("x"), 5_000));
    expect(outcome).toMatchObject({ errorName: "NOT_CONTROLLER" });
  });

  test("returns NETWORK_EXCEPTION if the controller crashes, because the request may have been executed", async () => {
    const one = await controller(1);
    one.state.serve = () => new Promise(() => undefined);
    const { client } = await broker(9);
    const outcome = outcomeOf(client.request(request("x"), 5_000));
    await nodes.until(() => one.requests.length === 1);
    one.kill();
    expect(await outcome).toMatchObject({ errorName: "NETWORK_EXCEPTION" });
  });

  test("moves to a new leader without waiting for a request", async () => {
    const one = await controller(1);
    const two = await controller(2);
    const { client } = await broker(9);
    await outcomeOf(client.request(request("x"), 5_000));
    leader = { leaderId: 2, leaderEpoch: 6 };
    client.follow();
    await nodes.runFor(100);
    await outcomeOf(client.request(request("y"), 5_000));
    expect([one.requests, two.requests]).toEqual([[[9, "x"]], [[9, "y"]]]);
    // The broker is alive and has only moved its stream.
    expect(one.fenced).toEqual([]);
  });

  test("disconnects when this node becomes the leader", async () => {
    const { requests } = await controller(1);
    const nine = await broker(9);
    await outcomeOf(nine.client.request(request("x"), 5_000));
    leader = { leaderId: 9, leaderEpoch: 6 };
    nine.client.follow();
    await expect(nine.client.request(request("y"), 5_000)).rejects.toMatchObject({
      errorName: "NOT_CONTROLLER",
    });
    await nodes.runFor(1_000);
    expect(requests).toEqual([[9, "x"]]);
  });

  test("follows the leader hint in a NOT_CONTROLLER response", async () => {
    const one = await controller(1, () => ({ leaderId: 2, leaderEpoch: 6 }));
    one.state.serve = () => Promise.reject(new KafkaError("NOT_CONTROLLER"));
    const two = await controller(2);
    const { client } = await broker(9);
    expect(await outcomeOf(client.request(request("x"), 5_000))).toMatchObject({
      errorName: "NOT_CONTROLLER",
    });
    expect(await outcomeOf(client.request(request("y"), 5_000))).toMatchObject({ lastOffset: 1 });
    expect(two.requests).toEqual([[9, "y"]]);
  });

  test("ignores a leader hint from an older epoch", async () => {
    const one = await controller(1, () => ({ leaderId: 2, leaderEpoch: 4 }));
    one.state.serve = () => Promise.reject(new KafkaError("NOT_CONTROLLER"));
    const { client } = await broker(9);
    await outcomeOf(client.request(request("x"), 5_000));
    one.state.serve = reversed;
    expect(await outcomeOf(client.request(request("y"), 5_000))).toMatchObject({ lastOffset: 1 });
  });

  test("reconnects after the controller restarts, without waiting for a request", async () => {
    const one = await controller(1);
    const { client } = await broker(9);
    await outcomeOf(client.request(request("x"), 5_000));
    one.kill();
    await nodes.runFor(3_000);
    const again = await controller(1);
    await nodes.runFor(2_000);
    expect(await outcomeOf(client.request(request("yy"), 100))).toMatchObject({ lastOffset: 2 });
    expect(again.requests).toEqual([[9, "yy"]]);
  });

  test("rejects pending and new requests after close", async () => {
    const { state } = await controller(1);
    state.serve = () => new Promise(() => undefined);
    const { client } = await broker(9);
    const waiting = client.request(request("x"), 5_000).catch((error: unknown) => error);
    client.close();
    client.close();
    expect(await waiting).toMatchObject({ errorName: "NETWORK_EXCEPTION" });
    await expect(client.request(request("x"), 5_000)).rejects.toMatchObject({
      errorName: "NOT_CONTROLLER",
    });
  });

  test("rejects requests beyond 1000 pending", async () => {
    const { state, requests } = await controller(1);
    state.serve = () => new Promise(() => undefined);
    const { client } = await broker(9);
    const rejections: unknown[] = [];
    for (let count = 0; count < 1_010; count += 1) {
      client.request(request("x"), 60_000).catch((error: unknown) => rejections.push(error));
    }
    await nodes.until(() => requests.length === 1_000);
    expect(rejections).toHaveLength(10);
    expect(rejections[0]).toMatchObject({ errorName: "NOT_CONTROLLER" });
  });

  describe("fast failure detection", () => {
    test("fences a crashed broker within 300 ms, with its latest broker epoch", async () => {
      const one = await controller(1);
      let brokerEpoch: number | null = null;
      const nine = await broker(9, () => brokerEpoch);
      await outcomeOf(nine.client.request(request("register"), 5_000));
      brokerEpoch = 41;
      await outcomeOf(nine.client.request(request("heartbeat"), 5_000));
      nine.kill();
      await nodes.runFor(300);
      expect(one.fenced).toEqual([{ brokerId: 9, brokerEpoch: 41, how: "reset" }]);
    });

    test("fences a broker that closed its stream and its port", async () => {
      const one = await controller(1);
      const nine = await broker(9);
      await outcomeOf(nine.client.request(request("x"), 5_000));
      nine.client.close();
      await nine.port.close();
      await nodes.runFor(300);
      expect(one.fenced).toMatchObject([{ brokerId: 9, how: "ended" }]);
    });

    test("does not fence a live broker whose connection broke, and the stream reconnects", async () => {
      const one = await controller(1);
      const nine = await broker(9);
      await outcomeOf(nine.client.request(request("x"), 5_000));
      nodes.net.breakConnections("node-1", "node-9");
      await nodes.runFor(1_000);
      expect(one.fenced).toEqual([]);
      expect(await outcomeOf(nine.client.request(request("y"), 50))).toMatchObject({
        lastOffset: 1,
      });
    });

    test("fences no broker after a network partition or a power loss, which the session timeout handles", async () => {
      const one = await controller(1);
      const nine = await broker(9);
      const eight = await broker(8);
      await outcomeOf(nine.client.request(request("x"), 5_000));
      await outcomeOf(eight.client.request(request("x"), 5_000));
      nodes.net.links.partition([["node-1"], ["node-9"]]);
      eight.rpc.powerOff();
      await nodes.runFor(20_000);
      expect(one.fenced).toEqual([]);
    });

    test("does not fence a broker that restarts between the two probes", async () => {
      const one = await controller(1);
      const nine = await broker(9);
      await outcomeOf(nine.client.request(request("x"), 5_000));
      nine.kill();
      await nodes.runFor(50);
      await broker(9, () => null);
      await nodes.runFor(1_000);
      expect(one.fenced).toEqual([]);
    });

    test("fences a broker that crashed together with the previous controller", async () => {
      const one = await controller(1);
      const nine = await broker(9);
      await broker(7);
      one.failureDetector.expectBrokers(
        [
          { brokerId: 9, brokerEpoch: 40, address: addressOf(9) },
          { brokerId: 8, brokerEpoch: 30, address: addressOf(8) },
          // Has not connected, but its port is reachable.
          { brokerId: 7, brokerEpoch: 20, address: addressOf(7) },
        ],
        null,
      );
      await outcomeOf(nine.client.request(request("x"), 5_000));
      await nodes.runFor(600);
      expect(one.fenced).toEqual([{ brokerId: 8, brokerEpoch: 30, how: "absent" }]);
    });

    test("fences a broker that still has a Raft stream only if it was reset", async () => {
      const one = await controller(1);
      one.state.hasRaftStream = true;
      const brokers = [8, 9].map((id) => ({
        brokerId: id,
        brokerEpoch: 40,
        address: addressOf(id),
      }));
      one.failureDetector.expectBrokers(brokers, 9);
      await nodes.runFor(1_000);
      expect(one.fenced).toEqual([{ brokerId: 9, brokerEpoch: 40, how: "reset" }]);
    });

    test("takes no reset for a crash on a stream that has just replaced another", async () => {
      const one = await controller(1);
      const nine = await broker(9);
      await outcomeOf(nine.client.request(request("x"), 5_000));
      // An attempt that the broker has abandoned arrives late, just before a network partition.
      const listener = { onMessage: () => undefined, onEnd: () => undefined };
      const late = nodes.process("elsewhere").rpc;
      nodes.net.links.partition([["node-1"], ["node-9"]]);
      late.open(addressOf(1), CONTROL_SERVICE, encodeHello(helloOf(9, 40)), listener);
      await nodes.runFor(50);
      late.kill();
      await nodes.runFor(10_000);
      expect(one.fenced).toEqual([]);
    });

    test("does not fence a node that never registered", async () => {
      const one = await controller(1);
      const nine = await broker(9, () => null);
      await outcomeOf(nine.client.request(request("x"), 5_000));
      nine.kill();
      await nodes.runFor(1_000);
      expect(one.fenced).toEqual([]);
    });
  });

  test("closes the stream of a node that sends a malformed request or too many requests", async () => {
    const one = await controller(1);
    const { rpc } = nodes.process("node-7");
    const ends: string[] = [];
    const stream = rpc.open(addressOf(1), CONTROL_SERVICE, encodeHello(helloOf(7)), {
      onMessage: () => undefined,
      onEnd: ({ kind }) => void ends.push(kind),
    });
    stream.send(Buffer.from("ffff", "hex"));
    await nodes.until(() => ends.length === 1);
    one.state.serve = () => new Promise(() => undefined);
    const greedy = rpc.open(addressOf(1), CONTROL_SERVICE, encodeHello(helloOf(7)), {
      onMessage: () => undefined,
      onEnd: ({ kind }) => void ends.push(kind),
    });
    for (let count = 0; count < 2_010; count += 1) greedy.send(Buffer.from("0801", "hex"));
    await nodes.until(() => ends.length === 2);
    expect(one.requests).toHaveLength(2_000);
  });

  test("rejects a node from another cluster with a message that names both clusters", async () => {
    await controller(1);
    const { rpc } = nodes.process("node-7");
    const ends: string[] = [];
    const foreign = { ...helloOf(7), clusterId: "another-cluster-000000" };
    rpc.open(addressOf(1), CONTROL_SERVICE, encodeHello(foreign), {
      onMessage: () => undefined,
      onEnd: ({ kind, message }) => void ends.push(kind, message),
    });
    await nodes.until(() => ends.length > 0);
    expect(ends).toEqual([
      "rejected",
      "node 7 belongs to cluster another-cluster-000000, but node 1 has a different cluster id",
    ]);
  });
});
