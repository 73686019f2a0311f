import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { describe, expect, onTestFinished, test } from "vitest";
import { ignore } from "../../../../../src/base/ignore.ts";
import type { LinkFault } from "../../../../../src/kit/control/api/types.ts";
import { nodeIdIn, Relays } from "../../../../../src/kit/targets/kafka/relays.ts";
import { ManualClock } from "../../../../support/manual-clock.ts";
import { spinUntil } from "../../../../support/until.ts";

const blocked = (from: number, to: number): LinkFault => ({
  from,
  to,
  isBlocked: true,
  latencyMs: 0,
});

/** One end of a connection, with the text that it has received. */
class End {
  readonly socket: Socket;
  text = "";
  isClosed = false;

  constructor(socket: Socket) {
    this.socket = socket.setNoDelay().setEncoding("latin1").on("error", ignore);
    socket.on("data", (text: string) => (this.text += text));
    socket.on("close", () => (this.isClosed = true));
    onTestFinished(() => void socket.destroy());
  }

  receives(text: string): Promise<void> {
    return spinUntil(() => this.text.endsWith(text));
  }
}

/** Starts a listener that stands for node 1, behind a relay. */
async function setUp() {
  const clock = new ManualClock();
  const senders: (number | null)[] = [];
  const relays = new Relays({ clock, onConnection: ({ from }) => senders.push(from) });
  const accepted: End[] = [];
  const server = createServer((socket) => accepted.push(new End(socket))).listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const relay = await relays.open(1, { host: "127.0.0.1", port });
  onTestFinished(async () => {
    server.close();
    await relays.close();
  });
  const dial = (clientId: string): End => {
    const end = new End(connect(relay));
    end.socket.write(headerOf(clientId));
    return end;
  };
  const arrivalOf = async (clientId: string): Promise<End> => {
    const find = () => accepted.find(({ text }) => text.includes(clientId));
    await spinUntil(() => find() !== undefined);
    return find()!;
  };
  const open = async (clientId: string) => [dial(clientId), await arrivalOf(clientId)] as const;
  let roundTripCount = 0;
  /** Sends a request and a response on a link without faults. Earlier bytes arrive first, unless they are held. */
  const roundTrip = async (): Promise<void> => {
    const [sender, receiver] = await open(`broker-9-fetcher-${roundTripCount++}`);
    receiver.socket.write("pong");
    await sender.receives("pong");
  };
  return { clock, relays, relay, server, senders, accepted, dial, arrivalOf, open, roundTrip };
}

function headerOf(clientId: string): Buffer {
  const header = Buffer.alloc(14);
  header.writeInt16BE(clientId.length, 12);
  return Buffer.concat([header, Buffer.from(clientId)]);
}

describe("Relays", () => {
  test.each([
    ["2", 2],
    ["raft-client-12", 12],
    ["broker-2-fetcher-0", 2],
    ["broker-3-txn-marker-sender", 3],
    ["AddPartitionsManager-client-1", 1],
    ["adminclient-1", null],
    ["", null],
  ])("attributes the client id %j to node %s", (clientId, nodeId) => {
    expect(nodeIdIn(clientId)).toBe(nodeId);
  });

  test("identifies the sender from a header that arrives in parts", async () => {
    const { relay, senders, arrivalOf, roundTrip } = await setUp();
    const { socket } = new End(connect(relay));
    const header = headerOf("raft-client-23");
    for (const part of [header.subarray(0, 5), header.subarray(5, -1), header.subarray(-1)]) {
      socket.write(part);
      await roundTrip();
    }
    expect((await arrivalOf("raft-client-23")).text).toBe(header.toString("latin1"));
    expect(senders.filter((from) => from !== 9)).toEqual([23]);
  });

  test.each([
    ["requests", blocked(2, 1)],
    ["responses", blocked(1, 2)],
  ])("holds only the %s of a blocked direction, until the link heals", async (kind, fault) => {
    const { relays, open, roundTrip } = await setUp();
    const ends = await open("raft-client-2");
    const [muted, other] = kind === "requests" ? ends : [ends[1], ends[0]];
    relays.setLinkFaults([fault]);
    muted.socket.write("held");
    other.socket.write("passes");
    await muted.receives("passes");
    await roundTrip();
    expect(other.text).not.toContain("held");

    relays.setLinkFaults([]);
    await other.receives("held");
  });

  test.each([
    ["requests", blocked(2, 1)],
    ["responses", blocked(1, 2)],
  ])("drops the blocked %s of a sender that crashes, and holds its FIN", async (kind, fault) => {
    const { relays, open, roundTrip } = await setUp();
    const ends = await open("broker-2-fetcher-0");
    const [muted, other] = kind === "requests" ? ends : [ends[1], ends[0]];
    relays.setLinkFaults([fault]);
    muted.socket.end("unreplicated");
    await roundTrip();
    expect(other.isClosed).toBe(false);

    relays.setLinkFaults([]);
    await spinUntil(() => other.isClosed);
    expect(other.text).not.toContain("unreplicated");
  });

  test.each([blocked(2, 1), blocked(1, 2)])(
    "opens no connection while $from to $to is blocked, and drops one that the sender gave up",
    async (fault) => {
      const { relays, senders, accepted, dial, arrivalOf, roundTrip } = await setUp();
      relays.setLinkFaults([fault]);
      const abandoned = dial("broker-2-fetcher-0");
      dial("raft-client-2");
      await spinUntil(() => senders.length === 2);
      abandoned.socket.destroy();
      await roundTrip();
      expect(accepted).toHaveLength(1);

      relays.setLinkFaults([]);
      await arrivalOf("raft-client-2");
      await roundTrip();
      expect(accepted).toHaveLength(3);
    },
  );

  test("delays each message by the latency, even if its sender has crashed", async () => {
    const { clock, relays, open, roundTrip } = await setUp();
    const [sender, receiver] = await open("raft-client-2");
    relays.setLinkFaults([{ from: 2, to: 1, isBlocked: false, latencyMs: 100 }]);
    sender.socket.write("first");
    await roundTrip();
    clock.advanceSync(99);
    sender.socket.end("second");
    await roundTrip();
    expect(receiver.text).not.toContain("first");

    clock.advanceSync(1);
    await roundTrip();
    expect(receiver.text).toMatch(/first$/);
    clock.advanceSync(99);
    await spinUntil(() => receiver.isClosed);
    expect(receiver.text).toMatch(/firstsecond$/);
  });

  test("stops reading from a blocked sender, and loses no byte", async () => {
    const { relays, open, roundTrip } = await setUp();
    const [sender, receiver] = await open("raft-client-2");
    const expectedLength = receiver.text.length + 32 * 1024 * 1024;
    relays.setLinkFaults([blocked(2, 1)]);
    sender.socket.write(Buffer.alloc(32 * 1024 * 1024));
    for (let count = 0; count < 20; count += 1) await roundTrip();
    expect(sender.socket.writableLength).toBeGreaterThan(0);
    relays.setLinkFaults([]);
    await spinUntil(() => receiver.text.length === expectedLength);
  });

  test("closes a connection to a node that is down", async () => {
    const { server, dial } = await setUp();
    await once(server.close(), "close");
    const sender = dial("raft-client-2");
    await spinUntil(() => sender.isClosed);
    expect(sender.text).toBe("");
  });

  test("closes the connections that it holds when it is closed", async () => {
    const { clock, relays, open, roundTrip } = await setUp();
    const [sender, receiver] = await open("raft-client-2");
    relays.setLinkFaults([{ from: 2, to: 1, isBlocked: false, latencyMs: 100 }]);
    sender.socket.write("delayed");
    await roundTrip();
    await relays.close();
    await spinUntil(() => sender.isClosed && receiver.isClosed);
    expect(clock.pendingCount).toBe(0);
  });
});
