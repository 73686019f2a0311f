import { afterEach, describe, expect, test } from "vitest";
import { SystemClock } from "../../../../src/base/clock.ts";
import { uuidFromBytes } from "../../../../src/base/ids.ts";
import { SILENT_LOGGER } from "../../../../src/base/logger.ts";
import type { Listener } from "../../../../src/base/net.ts";
import { SeededRandom } from "../../../../src/base/random.ts";
import type { RpcAddress } from "../../../../src/base/rpc.ts";
import { TimerQueue } from "../../../../src/base/timer-queue.ts";
import type { Hello } from "../../../../src/rpc/hello.ts";
import { PeerTransport, RAFT_SERVICE } from "../../../../src/raft/transport/peer-transport.ts";
import type { RaftMessage } from "../../../../src/raft/transport/transport.ts";
import { GrpcRpc } from "../../../../src/rpc/grpc-rpc.ts";
import type { DisconnectedBroker } from "../../../../src/server/controller/fencing/broker-fencer.ts";
import { FailureDetector } from "../../../../src/server/controller/fencing/failure-detector.ts";
import { ControlClient } from "../../../../src/server/peers/control-client.ts";
import { CONTROL_SERVICE } from "../../../../src/server/peers/control-codec.ts";
import { ControlServer } from "../../../../src/server/peers/control-server.ts";
import { proxies } from "../../rpc/proxies.ts";
import { spinUntil } from "../../../support/until.ts";

const clock = new SystemClock();
const rpc = new GrpcRpc({ clock }, { tls: null });
const dependencies = { rpc, clock, random: new SeededRandom(1), logger: SILENT_LOGGER };
const ANYWHERE = { host: "127.0.0.1", port: 0 };

function helloOf(nodeId: number, address: RpcAddress | null = null): Hello {
  const directoryId = uuidFromBytes(Buffer.alloc(16, nodeId));
  return { clusterId: "4L6g3nShT-eMCtK--X86sw", nodeId, directoryId, brokerEpoch: 7, address };
}

/** Covers only what needs a real network. Everything else is tested in simulated time. */
describe("nodes connected over real gRPC", () => {
  const closers: (() => unknown)[] = [];
  const ways = proxies();

  afterEach(async () => {
    for (const close of closers.splice(0).reverse()) await close();
    await ways.close();
  });

  test("exchange Raft messages in both directions and detect a node that has exited", async () => {
    const got: RaftMessage[][] = [[], []];
    const unreachable: number[] = [];
    const ports: Listener[] = [];
    const transports: PeerTransport[] = [];
    for (const index of [0, 1]) {
      const first = ports[0];
      const addresses =
        first === undefined ? [] : [[1, { host: "127.0.0.1", port: first.port }] as const];
      const transport = new PeerTransport(dependencies, {
        hello: () => helloOf(index + 1),
        addresses: new Map(addresses),
        bootstrap: [],
      });
      transport.setListener({
        onMessage: (_from, message) => void got[index]!.push(message),
        onUnreachable: (nodeId) => void unreachable.push(nodeId),
      });
      ports.push(await rpc.listen(ANYWHERE, new Map([[RAFT_SERVICE, transport.service]])));
      transports.push(transport);
      closers.push(() => transport.close());
      closers.push(() => ports[index]!.close());
    }
    const [one, two] = transports;
    const bytes = Buffer.alloc(2 * 1024 * 1024, 7);
    const large: RaftMessage = {
      kind: "snapshotChunk",
      epoch: 3,
      id: { endOffset: 9, epoch: 2 },
      position: 0,
      sizeBytes: bytes.length,
      bytes,
    };
    two!.send(1, large);
    await spinUntil(() => got[0]!.length === 1);
    one!.send(2, { kind: "rejection", epoch: 4, leaderId: 2 });
    await spinUntil(() => got[1]!.length === 1);
    // Compare with Buffer.equals: a deep equality check of 2 MiB takes seconds.
    const [chunk] = got[0]!;
    expect(chunk?.kind === "snapshotChunk" && chunk.bytes.equals(bytes)).toBe(true);
    expect(got[1]).toEqual([{ kind: "rejection", epoch: 4, leaderId: 2 }]);
    await ports[0]!.close();
    await spinUntil(() => unreachable.length >= 2);
    expect(new Set(unreachable)).toEqual(new Set([1]));
  });

  test("send requests to the active controller, which detects when their process exits", async () => {
    const fenced: DisconnectedBroker[] = [];
    const failureDetector = new FailureDetector(dependencies, {
      hello: () => helloOf(1),
      addressOf: (_brokerId, advertised) => advertised,
      hasControlStream: (brokerId) => server.hasStreamFrom(brokerId),
      hasRaftStream: () => false,
      fencer: () => ({ fenceDisconnectedBroker: (gone) => void fenced.push(gone) }),
    });
    const server: ControlServer = new ControlServer(dependencies, {
      activeBrokers: () => [],
      hello: () => helloOf(1),
      leader: () => ({ leaderId: 1, leaderEpoch: 3 }),
      serve: ({ body }) => Promise.resolve({ lastOffset: body.length, body }),
      failureDetector,
    });
    const port = await rpc.listen(ANYWHERE, new Map([[CONTROL_SERVICE, server.service]]));
    const way = await ways.breakable(port.port);
    const brokersPort = await rpc.listen(ANYWHERE, new Map());
    const timers = new TimerQueue(clock);
    const client = new ControlClient(
      { ...dependencies, timers },
      {
        hello: () => helloOf(9, { host: "127.0.0.1", port: brokersPort.port }),
        leader: () => ({ leaderId: 1, leaderEpoch: 3 }),
        addressOf: () => ({ host: "127.0.0.1", port: way.port }),
      },
    );
    closers.push(
      () => failureDetector.cancelAll(),
      () => server.close(),
      () => port.close(),
      () => timers.close(),
      () => brokersPort.close(),
    );
    const request = { apiKey: 63, apiVersion: 1, body: Buffer.from("beat") };
    expect(await client.request(request, 60_000)).toEqual({ lastOffset: 4, body: request.body });
    // Simulate a crash: the port closes, the connections break, and no new ones are opened.
    await brokersPort.close();
    client.close();
    way.break();
    await spinUntil(() => fenced.length === 1);
    expect(fenced).toMatchObject([{ brokerId: 9, brokerEpoch: 7 }]);
  });
});
