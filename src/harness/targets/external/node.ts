import { type Address, addressText } from "../../../base/address.ts";
import { assert } from "../../../base/assert.ts";
import type { Logger } from "../../../base/logger.ts";
import type { ConnectionSecurity } from "../../../client/socket.ts";
import { within } from "../../../client/wait.ts";
import type { InterceptorHost, ProxyListener } from "../../wire/kafka/types.ts";
import type {
  NodeCallInput,
  NodeCallName,
  NodeCallOutput,
  NodeView,
} from "../../../server/process/parent.ts";
import type { NodeInfo } from "../../control/api/types.ts";
import type { NodeLog } from "../nodes/node-log.ts";
import type { NodeListeners, Subjects, SupervisedNode } from "../nodes/node.ts";
import { ProxyHost } from "../nodes/proxy-host.ts";
import type { MetadataSampler } from "./sampler.ts";

/** A remote cluster may need several round trips, and a new TLS and SASL handshake, for one view. */
const VIEW_TIMEOUT_MS = 10_000;
/** Kafka's defaults. Only faults that an external cluster cannot get depend on them. */
const CONFIG = {
  "broker.rack": null,
  "broker.session.timeout.ms": 9_000,
  "group.min.session.timeout.ms": 6_000,
};

/** The parts that all nodes of an external cluster share. */
export interface ExternalNodeDependencies {
  readonly listeners: NodeListeners;
  readonly sampler: MetadataSampler;
  readonly security: ConnectionSecurity;
  readonly log: NodeLog;
  readonly logger: Logger;
}

/**
 * The proxy's listener for one broker of an external cluster. It runs until the cluster closes, because a broker that
 * has left may return. Meanwhile the listener closes each connection.
 */
export class ExternalNode implements SupervisedNode {
  readonly id: number;
  readonly log: NodeLog;
  readonly address: Address;
  readonly isBroker = true;
  readonly isController = false;
  readonly hasProcess = true;
  readonly acceptsCalls = true;
  readonly state = "running";
  readonly config = CONFIG;
  /** The services with which the listener is to open. */
  readonly interceptor: InterceptorHost;
  /** The proxy makes another one if this one's port could not be bound. */
  listener: ProxyListener;
  readonly #dependencies: ExternalNodeDependencies;
  readonly advertisedAddress: Address;
  readonly #host: ProxyHost;

  /** Adds the node to the cluster, and opens its ledger. */
  constructor(
    dependencies: ExternalNodeDependencies,
    listener: ProxyListener,
    addresses: { readonly address: Address; readonly advertisedAddress: Address },
  ) {
    const { listeners, log, logger } = dependencies;
    this.id = listener.nodeId;
    this.log = log;
    this.address = addresses.address;
    this.#dependencies = dependencies;
    this.listener = listener;
    this.advertisedAddress = addresses.advertisedAddress;
    this.#host = new ProxyHost(this, listeners, {
      logger,
      kill: () => assert(false, "the supervisor rejects the action kill on an external cluster"),
      listener: {
        isConnected: (clientPort) => this.listener.isConnected(clientPort),
        lagMetadata: (isLagging) => this.listener.lagMetadata(isLagging),
      },
    });
    listeners.onAdd(this);
    this.interceptor = this.#host.begin();
    listeners.onChange(this);
  }

  get endpoint(): SupervisedNode["endpoint"] {
    const { host, port } = this.listener.upstream;
    return { host, port, security: this.#dependencies.security };
  }

  get info(): NodeInfo {
    return {
      id: this.id,
      roles: ["broker"],
      state: this.state,
      pid: null,
      address: addressText(this.address),
      advertisedAddress: addressText(this.advertisedAddress),
      controllerAddress: "",
      adminUrl: "",
      dataDir: "",
    };
  }

  describeState(): string {
    return `Node ${this.id} is the broker at ${addressText(this.listener.upstream)}.`;
  }

  send<Name extends NodeCallName>(name: Name, input: NodeCallInput<Name>): void {
    void this.#host.call(name, input);
  }

  call<Name extends NodeCallName>(
    name: Name,
    input: NodeCallInput<Name>,
  ): Promise<NodeCallOutput<Name> | undefined> {
    return this.#host.call(name, input);
  }

  async view(timeoutMs = VIEW_TIMEOUT_MS): Promise<NodeView | null> {
    return (await within(timeoutMs, this.#dependencies.sampler.view())) ?? null;
  }

  watch(subjects: Subjects): void {
    this.#dependencies.sampler.watch(subjects);
  }

  replica(): Promise<null> {
    return Promise.resolve(null);
  }

  /** Closes the ledger and the request log. The listener must have closed. */
  close(): void {
    this.#host.close();
  }
}
