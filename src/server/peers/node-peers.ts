import type { Listener } from "../../base/net.ts";
import type { Ports } from "../../base/ports.ts";
import {
  callOnce,
  type Rpc,
  type RpcAddress,
  type RpcService,
  type RpcTls,
} from "../../base/rpc.ts";
import type { TimerQueue } from "../../base/timer-queue.ts";
import { encodeHello, type Hello } from "../../rpc/hello.ts";
import { PeerTransport, RAFT_SERVICE } from "../../raft/transport/peer-transport.ts";
import type { Voter } from "../../raft/core/voters.ts";
import type { LeaderAndEpoch } from "../../raft/raft-client.ts";
import type { ControllerResponse, ControllerRequest } from "../controller/apis.ts";
import type { BrokerFencer } from "../controller/fencing/broker-fencer.ts";
import { FailureDetector } from "../controller/fencing/failure-detector.ts";
import {
  type TopicIdPartition,
  decodeLogEndsRequest,
  decodeLogEnds,
  encodeLogEndsRequest,
  encodeLogEnds,
  LOG_ENDS_SERVICE,
  type LogEnd,
  type LogEnds,
} from "../../replica/partition/log-ends.ts";
import {
  decodeHighWatermarks,
  decodeHighWatermarksRequest,
  encodeHighWatermarks,
  encodeHighWatermarksRequest,
  HIGH_WATERMARKS_SERVICE,
  type HighWatermarks,
} from "../../replica/partition/high-watermarks-rpc.ts";
import {
  type MissingBatchesRequest,
  decodeMissingBatchesRequest,
  decodeFetchedBatches,
  encodeMissingBatchesRequest,
  encodeFetchedBatches,
  MISSING_BATCHES_SERVICE,
} from "../../replica/missing-batches.ts";
import type { LogReadResult } from "../../storage/log/log.ts";
import type { FetchedBatches } from "../../storage/cleaner/segment-repair.ts";
import type { MetadataImage } from "../metadata/image.ts";
import { type ActiveBroker, peerEndPointOf } from "../metadata/image-queries.ts";
import { REPLICATION_SERVICE } from "../../replica/stream/replication-codec.ts";
import { ControlClient } from "./control-client.ts";
import { CONTROL_SERVICE } from "./control-codec.ts";
import { SHARES_SERVICE } from "./share-calls.ts";
import { TRANSACTIONS_SERVICE } from "./transaction-calls.ts";
import { unaryService } from "../../rpc/unary-service.ts";
import { ControlServer } from "./control-server.ts";
import { INDIRECT_PROBE_SERVICE } from "./reachability.ts";
import type { Switches } from "../config/switches.ts";

export interface NodePeersDependencies extends Pick<
  Ports,
  "clock" | "random" | "logger" | "openRpc"
> {
  readonly timers: TimerQueue;
}

export interface NodePeersOptions {
  readonly nodeId: number;
  /** The bind address of the peer listener. Port 0 picks a free port. */
  readonly listen: RpcAddress;
  readonly advertised: RpcAddress;
  /** The voters from `controller.quorum.voters`, possibly including this node. */
  readonly voters: readonly (RpcAddress & { readonly nodeId: number })[];
  readonly bootstrap: readonly RpcAddress[];
  readonly tls: RpcTls | null;
}

/** A snapshot of the node state that the peer streams need. */
export interface NodeState {
  readonly clusterId: string;
  readonly directoryId: Hello["directoryId"];
  readonly quorum: Hello["quorum"];
  readonly brokerEpoch: number | null;
  readonly leader: LeaderAndEpoch;
  /** Returns the address of a voter that is not in the static config, or null if it is unknown. */
  readonly voterAddress: (nodeId: number) => RpcAddress | null;
}

/** Returns the end offset and last epoch of each requested log that is open on this node. */
export type LogEndsSource = (request: readonly TopicIdPartition[]) => readonly LogEnd[];

/**
 * Reads batches that another replica needs to repair its log. Resolves to null if the local replica
 * has no matching batches.
 */
export type MissingBatchesSource = (
  request: MissingBatchesRequest,
) => Promise<LogReadResult | null>;

/** The parts of this node's controller that the control streams need. */
export interface ControllerService {
  serve(request: ControllerRequest): Promise<ControllerResponse>;
  /** Returns null while the node is starting. */
  fencer(): BrokerFencer | null;
  activeBrokers(): readonly ActiveBroker[];
}

/** The parts of the node that the peer streams call into. */
export interface NodeParts {
  readonly switches: Switches;
  readonly state: () => NodeState;
  readonly service: ControllerService;
  /**
   * Called when this node has lost a stream whose reset lets another node fence it (rule
   * `fast-failure-detection`).
   */
  readonly giveUpLease: () => void;
  /** See `PeerTransportOptions.onOtherQuorum`. */
  readonly onOtherQuorum: () => void;
}

const STARTING = { kind: "rejected", message: "The node is starting" } as const;

/**
 * All gRPC traffic between this node and the rest of the cluster, served on one port: Raft,
 * controller requests, replication, log repair, transactions and share groups.
 */
export class NodePeers {
  readonly transport: PeerTransport;
  readonly channel: ControlClient;
  readonly rpc: Rpc;
  /** Returns this node's current handshake, which opens every stream. */
  readonly hello: () => Hello;
  readonly #options: NodePeersOptions;
  readonly #server: ControlServer;
  readonly #failureDetector: FailureDetector;
  #port: number;
  /** The addresses of the other nodes in `controller.quorum.voters`, by node id. */
  readonly #configuredAddresses: ReadonlyMap<number, RpcAddress>;
  readonly #listeners: Listener[] = [];
  #replication: RpcService | null = null;
  /** The services that carry calls between brokers, by gRPC method. */
  readonly #callServices = new Map<string, RpcService>();
  #logEnds: LogEndsSource | null = null;
  #missing: MissingBatchesSource | null = null;
  #highWatermarkOf: (partition: TopicIdPartition) => number | null = () => null;

  private constructor(
    dependencies: NodePeersDependencies,
    options: NodePeersOptions,
    rpc: Rpc,
    { switches, state, service, giveUpLease, onOtherQuorum }: NodeParts,
  ) {
    this.rpc = rpc;
    this.#options = options;
    this.#port = options.advertised.port;
    const link = { ...dependencies, rpc };
    this.hello = (): Hello => {
      const { clusterId, directoryId, quorum, brokerEpoch } = state();
      const address = { host: options.advertised.host, port: this.#port };
      return { clusterId, directoryId, quorum, brokerEpoch, address, nodeId: options.nodeId };
    };
    const { hello } = this;
    const addresses = otherVoterAddresses(options);
    this.#configuredAddresses = addresses;
    const bootstrap = options.bootstrap.map(({ host, port }) => ({
      host,
      port,
      source: "controller.quorum.bootstrap.servers",
    }));
    this.transport = new PeerTransport(link, {
      hello,
      addresses,
      bootstrap,
      onFollowerLost: giveUpLease,
      onOtherQuorum,
    });
    const leader = (): LeaderAndEpoch => state().leader;
    this.channel = new ControlClient(link, {
      hello,
      leader,
      onBroken: giveUpLease,
      onConnectFailed: (nodeId) => this.transport.reconnect(nodeId),
      // Never connect to ourselves. A hint may name this node before it learns that it is the
      // leader.
      addressOf: (nodeId) => {
        if (nodeId === options.nodeId) return null;
        const address = addresses.get(nodeId) ?? state().voterAddress(nodeId);
        // The voter set of a former single-node cluster has no address for that node.
        if (address === null) return this.transport.bootstrapAddressOf(nodeId);
        return this.#voterAddress(nodeId, address);
      },
    });
    this.#failureDetector = new FailureDetector(link, {
      hello,
      addressOf: (brokerId, advertised) => this.brokerAddress(brokerId, advertised),
      hasControlStream: (brokerId) => this.#server.hasStreamFrom(brokerId),
      hasRaftStream: (brokerId) => this.transport.hasStreamFrom(brokerId),
      fencer: () => service.fencer(),
    });
    this.#server = new ControlServer(link, {
      hello,
      leader,
      addressOf: (brokerId, advertised) => this.brokerAddress(brokerId, advertised),
      activeBrokers: () => service.activeBrokers(),
      ignoresReachability: switches.ignoresReachability,
      serve: (request) => service.serve(request),
      failureDetector: this.#failureDetector,
    });
  }

  /** Creates the peer clients. The node accepts no streams until `listen` is called. */
  static async open(
    dependencies: NodePeersDependencies,
    options: NodePeersOptions,
    parts: NodeParts,
  ): Promise<NodePeers> {
    const rpc = await dependencies.openRpc({ tls: options.tls });
    return new NodePeers(dependencies, options, rpc, parts);
  }

  /**
   * Returns the address at which this node reaches a broker that has registered `advertised`.
   *
   * This node's own `controller.quorum.voters` takes precedence. With static voters Kafka never
   * connects to an advertised controller address, so a working config may have a wrong one.
   */
  brokerAddress(brokerId: number, { host, port }: RpcAddress): RpcAddress {
    const source = `advertised.listeners or holdfast.peer.listener of node ${brokerId}`;
    return this.#configuredAddresses.get(brokerId) ?? { host, port, source };
  }

  /** Like `brokerAddress`, for a broker in the metadata. Null if it has registered no peer address. */
  registeredAddress({ brokers }: MetadataImage, brokerId: number): RpcAddress | null {
    const broker = brokers.get(brokerId);
    const endPoint = broker === undefined ? null : peerEndPointOf(broker);
    return endPoint === null ? null : this.brokerAddress(brokerId, endPoint);
  }

  /** Like `brokerAddress`, for a voter's endpoint in the metadata log's voter set. */
  #voterAddress(nodeId: number, { host, port }: RpcAddress): RpcAddress {
    const source = `the voter set, which recorded advertised.listeners or controller.quorum.voters when node ${nodeId} joined`;
    return this.#configuredAddresses.get(nodeId) ?? { host, port, source };
  }

  /**
   * Binds the peer listener, or on later calls a further controller listener. Rejects with the
   * system error, such as EADDRINUSE, if that fails.
   */
  async listen(address = this.#options.listen): Promise<void> {
    const services = new Map<string, RpcService>([
      [RAFT_SERVICE, this.transport.service],
      [CONTROL_SERVICE, this.#server.service],
      [INDIRECT_PROBE_SERVICE, this.#server.probeService],
      [REPLICATION_SERVICE, (opening) => this.#replication?.(opening) ?? STARTING],
      ...[TRANSACTIONS_SERVICE, SHARES_SERVICE].map((method): [string, RpcService] => [
        method,
        (opening) => this.#callServices.get(method)?.(opening) ?? STARTING,
      ]),
      [
        LOG_ENDS_SERVICE,
        unaryService(this.hello, (request) =>
          encodeLogEnds(this.#logEndsOf(decodeLogEndsRequest(request))),
        ),
      ],
      [
        MISSING_BATCHES_SERVICE,
        unaryService(this.hello, (request) =>
          this.#missingOf(decodeMissingBatchesRequest(request)),
        ),
      ],
      [
        HIGH_WATERMARKS_SERVICE,
        unaryService(this.hello, (request) =>
          encodeHighWatermarks(decodeHighWatermarksRequest(request).map(this.#highWatermarkOf)),
        ),
      ],
    ]);
    const listener = await this.rpc.listen(address, services);
    this.#listeners.push(listener);
    if (this.#port === 0) this.#port = listener.port;
  }

  /** Starts accepting replication streams. Until then followers are rejected and retry. */
  serveReplication(service: RpcService): void {
    this.#replication = service;
  }

  /** Starts accepting the calls of other brokers to one service. */
  serveCalls(method: string, service: RpcService): void {
    this.#callServices.set(method, service);
  }

  /** Starts responding to the controller's requests for log end offsets. */
  serveLogEnds(source: LogEndsSource): void {
    this.#logEnds = source;
  }

  /**
   * Asks a broker for its log end offsets, so that the controller can elect the most complete log
   * (rule `best-log-election`). Rejects with RpcError or ProtobufError.
   */
  async fetchLogEnds(
    { brokerId, address }: ActiveBroker,
    request: readonly TopicIdPartition[],
  ): Promise<LogEnds> {
    if (brokerId === this.#options.nodeId) return this.#logEndsOf(request);
    const opening = encodeHello(this.hello());
    const call = { service: LOG_ENDS_SERVICE, opening, message: encodeLogEndsRequest(request) };
    return decodeLogEnds(await callOnce(this.rpc, this.brokerAddress(brokerId, address), call));
  }

  #logEndsOf(request: readonly TopicIdPartition[]): LogEnds {
    return { brokerEpoch: this.hello().brokerEpoch ?? 0, ends: this.#logEnds?.(request) ?? [] };
  }

  /** Starts serving batches to replicas that are repairing their logs. */
  serveMissingBatches(source: MissingBatchesSource): void {
    this.#missing = source;
  }

  /**
   * Fetches from another broker the batches that the local replica lost to corruption (rule
   * `repair-from-replica`). Rejects with RpcError or ProtobufError.
   */
  async fetchMissingBatches(
    { brokerId, address }: Pick<ActiveBroker, "brokerId" | "address">,
    request: MissingBatchesRequest,
    signal: AbortSignal,
  ): Promise<FetchedBatches | null> {
    const opening = encodeHello(this.hello());
    const message = encodeMissingBatchesRequest(request);
    const call = { service: MISSING_BATCHES_SERVICE, opening, message, signal };
    const response = await callOnce(this.rpc, this.brokerAddress(brokerId, address), call);
    return decodeFetchedBatches(response, request.offset);
  }

  async #missingOf(request: MissingBatchesRequest): Promise<Buffer> {
    const found = (await this.#missing?.(request)) ?? null;
    const response = encodeFetchedBatches(found);
    found?.release?.();
    return response;
  }

  /** Starts responding to other brokers' requests for high watermarks. */
  serveHighWatermarks(source: (partition: TopicIdPartition) => number | null): void {
    this.#highWatermarkOf = source;
  }

  /** Asks another broker for high watermarks. Rejects with RpcError or ProtobufError. */
  async fetchHighWatermarks(
    { brokerId, address }: Pick<ActiveBroker, "brokerId" | "address">,
    partitions: readonly TopicIdPartition[],
    signal: AbortSignal,
  ): Promise<HighWatermarks> {
    const opening = encodeHello(this.hello());
    const message = encodeHighWatermarksRequest(partitions);
    const call = { service: HIGH_WATERMARKS_SERVICE, opening, message, signal };
    const response = await callOnce(this.rpc, this.brokerAddress(brokerId, address), call);
    return decodeHighWatermarks(response);
  }

  /**
   * Handles a change of quorum leader: learns the addresses of dynamically added voters (KIP-853)
   * and reconnects the control stream.
   */
  follow(voters: readonly Voter[]): void {
    const isConfigured = (id: number): boolean =>
      this.#options.voters.some(({ nodeId }) => nodeId === id);
    for (const { nodeId, endpoints } of voters) {
      const [endpoint] = endpoints;
      if (endpoint !== undefined && !isConfigured(nodeId))
        this.transport.setAddress(nodeId, this.#voterAddress(nodeId, endpoint));
    }
    this.channel.follow();
  }

  /**
   * Called when this node becomes the active controller, with the brokers that should connect to
   * it. Those that do not are probed (rule `fast-failure-detection`).
   */
  onControllerActive(brokers: readonly ActiveBroker[]): void {
    const { nodeId } = this.#options;
    const others = brokers.filter(({ brokerId }) => brokerId !== nodeId);
    this.#server.forgetReachability();
    this.#failureDetector.expectBrokers(others, this.transport.takeResetLeaderId());
  }

  /** Closes all streams and the peer listener. Idempotent. */
  async close(): Promise<void> {
    this.channel.close();
    this.#failureDetector.cancelAll();
    this.#server.close();
    await this.transport.close();
    for (const listener of this.#listeners.splice(0)) await listener.close();
  }
}

function otherVoterAddresses(options: NodePeersOptions): ReadonlyMap<number, RpcAddress> {
  const source = "controller.quorum.voters";
  const others = options.voters.filter(({ nodeId }) => nodeId !== options.nodeId);
  return new Map(others.map(({ nodeId, host, port }) => [nodeId, { host, port, source }]));
}
