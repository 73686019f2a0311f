import { afterEach, describe, expect, test } from "vitest";
import type { Listener } from "../../../src/base/net.ts";
import {
  callOnce,
  type Rpc,
  type RpcEnd,
  RpcError,
  type RpcService,
  type RpcStream,
} from "../../../src/base/rpc.ts";

/** A test environment with two nodes: one listens, and the other opens streams. */
export interface RpcWorld {
  readonly listening: Rpc;
  readonly opening: Rpc;
  /** The host name of the listening node. */
  readonly host: string;
  /** Runs the environment until the condition holds. Rejects if it never does. */
  until(condition: () => boolean): Promise<void>;
  /**
   * Returns a proxy port to the listening node whose connections can be broken, as if either
   * process had died.
   */
  breakable(port: number): Promise<{ readonly port: number; break(): void }>;
  close(): Promise<void>;
}

export const CONTRACT_MAX_MESSAGE_BYTES = 4 * 1024 * 1024;

const SERVICE = "test.Echo/Exchange";

/** One end of a stream, which records all its events. */
class Side {
  readonly opens: string[] = [];
  readonly messages: string[] = [];
  readonly ends: RpcEnd[] = [];
  readonly queuedAtDrain: number[] = [];
  stream: RpcStream | null = null;
  onMessage: (message: Buffer) => void = () => undefined;

  readonly listener = {
    onOpen: (response: Buffer) => void this.opens.push(response.toString()),
    onMessage: (message: Buffer) => {
      this.messages.push(message.toString());
      this.onMessage(message);
    },
    onDrain: () => void this.queuedAtDrain.push(this.stream!.queuedBytes),
    onEnd: (end: RpcEnd) => void this.ends.push(end),
  };

  say(...texts: readonly string[]): void {
    for (const text of texts) this.stream!.send(Buffer.from(text));
  }
}

/** Defines the tests that every Rpc implementation must pass. */
export function describeRpcContract(name: string, makeWorld: () => Promise<RpcWorld>): void {
  let world: RpcWorld;
  let port: Listener;
  let accepted: Side[];

  async function start(service: RpcService = admitAll): Promise<void> {
    world = await makeWorld();
    accepted = [];
    port = await world.listening.listen(
      { host: world.host, port: 0 },
      new Map([[SERVICE, service]]),
    );
  }

  const admitAll: RpcService = ({ bytes }) => ({
    kind: "admitted",
    response: Buffer.from(`welcome ${bytes.toString()}`),
    onStream: (stream) => {
      const side = new Side();
      side.stream = stream;
      accepted.push(side);
      return side.listener;
    },
  });

  function open(service = SERVICE, toPort = port.port): Side {
    const address = { host: world.host, port: toPort };
    const side = new Side();
    side.stream = world.opening.open(address, service, Buffer.from("me"), side.listener);
    return side;
  }

  async function connected(toPort = port.port): Promise<{ near: Side; far: Side }> {
    const acceptedCount = accepted.length;
    const near = open(SERVICE, toPort);
    await world.until(() => near.opens.length + near.ends.length > 0);
    expect(near.ends).toEqual([]);
    expect([near.opens.length, accepted.length]).toEqual([1, acceptedCount + 1]);
    return { near, far: accepted.at(-1)! };
  }

  describe(`${name} (Rpc contract)`, () => {
    afterEach(async () => {
      await port.close();
      await world.close();
    });

    test("exchanges the handshakes before any message", async () => {
      const openings: string[] = [];
      await start((opening) => {
        openings.push(opening.bytes.toString());
        return admitAll(opening);
      });
      const { near, far } = await connected();
      expect(openings).toEqual(["me"]);
      expect(near.opens).toEqual(["welcome me"]);
      expect(far.stream!.remote).not.toBe("");
      expect(near.messages).toEqual([]);
    });

    test("delivers messages intact and in order in both directions, including large and empty ones", async () => {
      await start();
      const { near, far } = await connected();
      const texts = Array.from({ length: 500 }, (_, index) => `message ${index}`);
      const large = "x".repeat(3 * 1024 * 1024);
      near.say(...texts, "", large);
      far.say(large, ...texts, "");
      await world.until(() => far.messages.length === 502 && near.messages.length === 502);
      expect(far.messages).toEqual([...texts, "", large]);
      expect(near.messages).toEqual([large, ...texts, ""]);
      await world.until(() => near.stream!.queuedBytes === 0 && far.stream!.queuedBytes === 0);
    });

    test("does not deadlock when both sides send more than the network buffers", async () => {
      await start();
      const { near, far } = await connected();
      const texts = Array.from({ length: 48 }, () => "x".repeat(256 * 1024));
      near.say(...texts);
      far.say(...texts);
      const count = () => near.messages.length + far.messages.length;
      await world.until(() => count() === 96 || near.ends.length > 0);
      expect([count(), near.ends]).toEqual([96, []]);
    });

    test("calls onDrain each time the send queue empties, on either side", async () => {
      await start();
      const { near, far } = await connected();
      for (const [sender, other] of [
        [near, far],
        [far, near],
      ] as const) {
        for (const round of [1, 2]) {
          sender.say("x".repeat(3 * 1024 * 1024), "y");
          expect(sender.stream!.queuedBytes).toBe(3 * 1024 * 1024 + 1);
          await world.until(() => sender.queuedAtDrain.length === round);
          await world.until(() => other.messages.length === 2 * round);
        }
        expect(sender.queuedAtDrain).toEqual([0, 0]);
      }
    });

    test("delivers messages sent before the stream was accepted", async () => {
      await start();
      const near = open();
      near.say("early");
      await world.until(() => accepted[0]?.messages.length === 1);
      expect(accepted[0]!.messages).toEqual(["early"]);
    });

    test("keeps streams independent of each other", async () => {
      await start();
      const first = await connected();
      const second = await connected();
      first.near.say("to the first");
      second.near.say("to the second");
      await world.until(() => first.far.messages.length + second.far.messages.length === 2);
      first.near.stream!.end();
      await world.until(() => first.far.ends.length === 1);
      second.far.say("still here");
      await world.until(() => second.near.messages.length === 1);
      expect(second.far.messages).toEqual(["to the second"]);
      expect(second.far.ends).toEqual([]);
    });

    test("reports the reason to a rejected opener and drops its messages", async () => {
      await start(() => ({ kind: "rejected", message: "no friend of ours" }));
      const near = open();
      near.say("let me in");
      await world.until(() => near.ends.length === 1);
      expect(near.ends).toEqual([{ kind: "rejected", message: "no friend of ours" }]);
      expect(near.opens).toEqual([]);
    });

    test("rejects a stream to an unknown service", async () => {
      await start();
      const near = open("test.Nothing/Exchange");
      await world.until(() => near.ends.length === 1);
      expect(near.ends[0]!.kind).toBe("rejected");
    });

    test("reports a refused connection immediately", async () => {
      await start();
      await port.close();
      const near = open();
      await world.until(() => near.ends.length === 1);
      expect(near.ends[0]!.kind).toBe("refused");
    });

    test("delivers all messages before a graceful end, and nothing to the side that ended", async () => {
      await start();
      const { near, far } = await connected();
      far.onMessage = () => far.say("too late to be heard");
      near.say("one", "two");
      near.stream!.end();
      await world.until(() => far.ends.length === 1);
      expect(far.messages).toEqual(["one", "two"]);
      expect(far.ends[0]!.kind).toBe("ended");
      const other = await connected();
      other.far.say("three", "four");
      other.far.stream!.end();
      await world.until(() => other.near.ends.length === 1);
      expect(other.near.messages).toEqual(["three", "four"]);
      expect(other.near.ends[0]!.kind).toBe("ended");
      expect([near.ends, near.messages, other.far.ends]).toEqual([[], [], []]);
    });

    test.each(["near", "far"] as const)(
      "ends the stream for both sides when the %s side destroys it",
      async (who) => {
        await start();
        const sides = await connected();
        const [breaker, other] = who === "near" ? [sides.near, sides.far] : [sides.far, sides.near];
        breaker.stream!.destroy();
        breaker.stream!.destroy();
        breaker.stream!.end();
        breaker.say("into nothing");
        await world.until(() => other.ends.length === 1);
        expect(["ended", who === "near" ? "reset" : "lost"]).toContain(other.ends[0]!.kind);
        expect(breaker.ends).toEqual([]);
        other.say("into nothing, too");
        await connected();
        expect(other.ends).toHaveLength(1);
      },
    );

    test("reports a broken connection as lost to the opener and reset to the listener, never as ended", async () => {
      await start();
      const way = await world.breakable(port.port);
      for (let round = 1; round <= 30; round += 1) {
        const { near, far } = await connected(way.port);
        // Break with data in flight in either direction, or with none.
        if (round % 3 === 1) near.say("a", "b".repeat(100_000));
        if (round % 3 === 2) far.say("a", "b".repeat(100_000));
        way.break();
        await world.until(() => near.ends.length === 1 && far.ends.length === 1);
        expect([near.ends[0]!.kind, far.ends[0]!.kind]).toEqual(["lost", "reset"]);
      }
    });

    test("aborts a closed listener's streams and frees its port immediately", async () => {
      await start();
      const { near } = await connected();
      await port.close();
      await port.close();
      await world.until(() => near.ends.length === 1);
      expect(near.ends[0]!.kind).toBe("lost");
      port = await world.listening.listen(
        { host: world.host, port: port.port },
        new Map([[SERVICE, admitAll]]),
      );
      await connected();
    });

    test("delivers the end of a stream whose listener closes right afterwards", async () => {
      await start();
      const { near, far } = await connected();
      far.stream!.end();
      await port.close();
      await world.until(() => near.ends.length === 1);
      expect(near.ends[0]!.kind).toBe("ended");
    });

    test("rejects with EADDRINUSE when the port is taken", async () => {
      await start();
      const second = world.listening.listen({ host: world.host, port: port.port }, new Map());
      await expect(second).rejects.toMatchObject({ code: "EADDRINUSE" });
    });

    test("ends the stream when the listener receives an oversized message", async () => {
      await start();
      const { near, far } = await connected();
      near.stream!.send(Buffer.alloc(CONTRACT_MAX_MESSAGE_BYTES + 1));
      await world.until(() => near.ends.length === 1 && far.ends.length === 1);
      expect(far.messages).toEqual([]);
    });

    test("delivers a response of any size", async () => {
      await start();
      const { near, far } = await connected();
      far.stream!.send(Buffer.alloc(CONTRACT_MAX_MESSAGE_BYTES + 1));
      await world.until(() => near.messages.length === 1);
      expect(near.ends).toEqual([]);
    });

    test("never calls the listener synchronously from open, send or destroy", async () => {
      await start();
      await port.close();
      const near = open();
      expect(near.ends).toEqual([]);
      near.say("hello");
      expect(near.ends).toEqual([]);
      near.stream!.destroy();
      expect(near.ends).toEqual([]);
    });

    test("callOnce sends one request and resolves with the response", async () => {
      await start((opening) => {
        const admission = admitAll(opening);
        queueMicrotask(() => {
          const side = accepted.at(-1)!;
          side.onMessage = (message) => {
            side.say(`you said ${message.toString()}`);
          };
        });
        return admission;
      });
      const call = { service: SERVICE, opening: Buffer.from("me"), message: Buffer.from("hi") };
      const responses: string[] = [];
      const address = { host: world.host, port: port.port };
      void callOnce(world.opening, address, call).then((response) =>
        responses.push(response.toString()),
      );
      await world.until(() => responses.length === 1);
      expect(responses).toEqual(["you said hi"]);
      await port.close();
      const errors: unknown[] = [];
      callOnce(world.opening, address, call).catch((error: unknown) => errors.push(error));
      await world.until(() => errors.length === 1);
      expect(errors[0]).toBeInstanceOf(RpcError);
      expect(errors[0]).toMatchObject({ kind: "refused" });
    });
  });
}
