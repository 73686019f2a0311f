import { type ClientHttp2Session, connect } from "node:http2";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { ignore } from "../../../src/base/ignore.ts";
import type { RpcService } from "../../../src/base/rpc.ts";
import { HELLO_KEY } from "../../../src/rpc/grpc-call.ts";
import { GrpcListener } from "../../../src/rpc/grpc-listener.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { spinUntil } from "../../support/until.ts";

const SERVICE = "holdfast.Raft/Exchange";
const MAX_MESSAGE_BYTES = 1_000_000;
const MAX_CONNECTIONS = 4;

describe("limits of the gRPC listener on accepted streams", () => {
  let clock: ManualClock;
  let listener: GrpcListener;
  let messageCount: number;
  const sessions: ClientHttp2Session[] = [];

  const service: RpcService = () => ({
    kind: "admitted",
    response: Buffer.from("hello"),
    onStream: () => ({ onMessage: () => void (messageCount += 1), onEnd: ignore }),
  });

  beforeEach(async () => {
    clock = new ManualClock();
    messageCount = 0;
    listener = await GrpcListener.open(
      { clock },
      {
        address: { host: "127.0.0.1", port: 0 },
        services: new Map([[SERVICE, service]]),
        tls: null,
        maxMessageBytes: MAX_MESSAGE_BYTES,
        maxConnections: MAX_CONNECTIONS,
      },
    );
  });

  afterEach(async () => {
    for (const session of sessions.splice(0)) session.destroy();
    await listener.close();
  });

  /** Opens an accepted stream on a connection of its own. */
  async function open() {
    const session = connect(`http://127.0.0.1:${listener.port}`).on("error", ignore);
    sessions.push(session);
    const stream = session.request({
      ":method": "POST",
      ":path": `/${SERVICE}`,
      "content-type": "application/grpc",
      [HELLO_KEY]: "AA==",
    });
    await new Promise((resolve) => stream.on("error", ignore).on("response", resolve).resume());
    /** Sends the first `sentBytes` of a message, and waits until the listener has read them. */
    const send = async (sizeBytes: number, sentBytes = sizeBytes): Promise<void> => {
      const bytes = Buffer.alloc(5 + sentBytes);
      bytes.writeUInt32BE(sizeBytes, 1);
      await new Promise((resolve) => stream.write(bytes, resolve));
      await new Promise((resolve) => session.ping(resolve));
    };
    return { session, send };
  }

  const closed = () => sessions.map(({ destroyed }) => destroyed);

  test("closes the connection with the largest incomplete message when they use too much memory", async () => {
    const node = await open();
    for (let count = 0; count < 3; count += 1) await node.send(MAX_MESSAGE_BYTES);
    for (const sentBytes of [800_000, 900_000, 700_000]) {
      await (await open()).send(MAX_MESSAGE_BYTES, sentBytes);
    }
    await clock.advance(1_000);
    await spinUntil(() => closed().includes(true));
    await node.send(1);
    await spinUntil(() => messageCount === 4);
    expect(closed()).toEqual([false, false, true, false]);
  });

  test("closes the connection that has been silent longest when there are too many", async () => {
    const node = await open();
    for (let count = 1; count < MAX_CONNECTIONS; count += 1) await open();
    await clock.advance(1);
    await node.send(1);
    await spinUntil(() => messageCount === 1);
    await open();
    await spinUntil(() => closed().includes(true));
    expect(closed()).toEqual([false, true, false, false, false]);
  });
});
