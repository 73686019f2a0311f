import { uuidFromBytes } from "../../../../src/base/ids.ts";
import { SILENT_LOGGER } from "../../../../src/base/logger.ts";
import type { Listener } from "../../../../src/base/net.ts";
import type {
  Rpc,
  RpcAddress,
  RpcService,
  RpcStream,
  RpcWindow,
} from "../../../../src/base/rpc.ts";
import type { Hello } from "../../../../src/rpc/hello.ts";
import { ReplicationSenders } from "../../../../src/replica/stream/replication-senders.ts";
import { ReplicationReceivers } from "../../../../src/replica/stream/replication-receivers.ts";
import { Throttle, type ThrottleOptions } from "../../../../src/replica/stream/throttle.ts";
import {
  decodeFollowerMessage,
  decodeLeaderMessage,
  REPLICATION_SERVICE,
} from "../../../../src/replica/stream/replication-codec.ts";
import type { Frame, LeaderMessage } from "../../../../src/replica/stream/replication-messages.ts";
import type { ProcessClock } from "../../../../src/sim/runtime/clock.ts";
import type { SimRpcHost } from "../../../../src/sim/runtime/rpc.ts";
import { SimNodes } from "../../../support/sim-nodes.ts";
import { TestLeaderPartitions } from "./support.ts";

export const PORT = 9093;
export const CLUSTER = "4L6g3nShT-eMCtK--X86sw";

export function helloOf(nodeId: number, brokerEpoch: number | null): Hello {
  const directoryId = uuidFromBytes(Buffer.alloc(16, nodeId));
  const address = { host: `node-${nodeId}`, port: PORT };
  return { clusterId: CLUSTER, nodeId, directoryId, brokerEpoch, address };
}

/** Records and checks the traffic on a leader's replication streams. */
export class Wire {
  openedCount = 0;
  readonly messages: LeaderMessage[] = [];
  readonly messageBytes: number[] = [];
  maxInFlightBytes = 0;
  maxQueuedBytes = 0;
  readonly problems: string[] = [];

  get frames(): Frame[] {
    return this.messages.flatMap(({ frames }) => frames);
  }

  get recordBytes(): number {
    return this.frames.reduce((sum, { records }) => sum + records.length, 0);
  }

  tap(service: RpcService): RpcService {
    return (opening) => {
      const admission = service(opening);
      if (admission.kind !== "admitted") return admission;
      return { ...admission, onStream: (stream) => this.#onStream(stream, admission.onStream) };
    };
  }

  #onStream(
    stream: RpcStream,
    onStream: (
      stream: RpcStream,
    ) => ReturnType<Extract<ReturnType<RpcService>, { kind: "admitted" }>["onStream"]>,
  ) {
    this.openedCount += 1;
    let sentBytes = 0;
    let consumedBytes = 0;
    const ended = new Set<number>();
    const listener = onStream({
      remote: stream.remote,
      get queuedBytes() {
        return stream.queuedBytes;
      },
      send: (bytes) => {
        const message = decodeLeaderMessage(bytes);
        this.messages.push(message);
        this.messageBytes.push(bytes.length);
        for (const { session, records } of message.frames) {
          if (ended.has(session)) this.problems.push(`Frame sent for ended session ${session}`);
          sentBytes += records.length;
        }
        for (const { session } of message.sessionEnds) {
          if (ended.has(session)) this.problems.push(`Session ${session} was ended twice`);
          ended.add(session);
        }
        this.maxInFlightBytes = Math.max(this.maxInFlightBytes, sentBytes - consumedBytes);
        stream.send(bytes);
        this.maxQueuedBytes = Math.max(this.maxQueuedBytes, stream.queuedBytes);
      },
      end: () => stream.end(),
      destroy: () => stream.destroy(),
    });
    return {
      onMessage: (bytes: Buffer) => {
        // Record the returned credit before the leader can spend it. Malformed messages are left to
        // the listener.
        consumedBytes = consumedOf(bytes) ?? consumedBytes;
        listener.onMessage(bytes);
      },
      onDrain: () => listener.onDrain?.(),
      onEnd: (end: Parameters<typeof listener.onEnd>[0]) => listener.onEnd(end),
    };
  }
}

function consumedOf(bytes: Buffer): number | null {
  try {
    return decodeFollowerMessage(bytes).consumedBytes;
  } catch {
    return null;
  }
}

export interface TestLeader {
  readonly rpc: SimRpcHost;
  readonly partitions: TestLeaderPartitions;
  readonly senders: ReplicationSenders;
  readonly wire: Wire;
  readonly warnings: string[];
  /** Kills the broker's process. */
  kill(): void;
}

export interface TestFollower {
  readonly rpc: SimRpcHost;
  readonly clock: ProcessClock;
  readonly receivers: ReplicationReceivers;
  /** The HTTP/2 window of each connection attempt. */
  readonly windows: readonly (RpcWindow | undefined)[];
  readonly warnings: string[];
  kill(): void;
}

/**
 * Leader and follower brokers on a simulated network, in virtual time. Each host is named
 * `node-<id>`.
 */
export class StreamWorld {
  readonly nodes: SimNodes;
  /** The leaders' addresses as followers see them. Tests may override them. */
  readonly addresses = new Map<number, RpcAddress>();

  constructor(seed = 1) {
    this.nodes = new SimNodes(seed);
  }

  async leader(
    id: number,
    partitions = new TestLeaderPartitions(),
    {
      throttle,
      ...options
    }: { throttle?: ThrottleOptions; watermarkLingerMs?: number; waitsForFetch?: boolean } = {},
  ): Promise<TestLeader> {
    const { rpc, clock } = this.nodes.process(`node-${id}`);
    const { logger, warnings } = listeningLogger();
    const senders = new ReplicationSenders(
      { clock, logger },
      {
        hello: () => helloOf(id, id),
        partitions,
        ...options,
        ...throttleOf(clock, throttle),
      },
    );
    const wire = new Wire();
    await listen(rpc, id, wire.tap(senders.service));
    const address = { host: `node-${id}`, port: PORT };
    if (!this.addresses.has(id)) this.addresses.set(id, address);
    const kill = (): void => {
      clock.kill();
      rpc.kill();
    };
    return { rpc, partitions, senders, wire, warnings, kill };
  }

  follower(
    id: number,
    brokerEpoch: () => number | null = () => 100 + id,
    throttle?: ThrottleOptions,
  ): TestFollower {
    const { rpc, clock } = this.nodes.process(`node-${id}`);
    const { logger, warnings } = listeningLogger();
    const random = this.nodes.random.fork(`node ${id}`);
    const windows: (RpcWindow | undefined)[] = [];
    const open: Rpc["open"] = (address, service, opening, listener, window) => {
      windows.push(window);
      return rpc.open(address, service, opening, listener);
    };
    const receivers = new ReplicationReceivers(
      { rpc: { open }, clock, random, logger },
      {
        hello: () => helloOf(id, brokerEpoch()),
        addressOf: (leaderId) => this.addresses.get(leaderId) ?? null,
        ...throttleOf(clock, throttle),
      },
    );
    const kill = (): void => {
      clock.kill();
      rpc.kill();
    };
    return { rpc, clock, receivers, windows, warnings, kill };
  }
}

function listen(rpc: Rpc, id: number, service: RpcService): Promise<Listener> {
  return rpc.listen({ host: `node-${id}`, port: PORT }, new Map([[REPLICATION_SERVICE, service]]));
}

function listeningLogger() {
  const warnings: string[] = [];
  const warn = (_fields: object, text: string): void => void warnings.push(text);
  return { logger: { ...SILENT_LOGGER, warn }, warnings };
}

function throttleOf(clock: ProcessClock, throttle?: ThrottleOptions): { throttle?: Throttle } {
  return throttle === undefined ? {} : { throttle: new Throttle(clock, throttle) };
}
