import { join } from "node:path";
import type { StartOffset } from "../../timeline/job.ts";
import { type Address, parseAddress } from "../../../base/address.ts";
import { ClusterClient } from "../../../client/cluster-client.ts";
import type { ConnectionSecurity } from "../../../client/socket.ts";
import { SUPERVISOR_CLIENT_ID } from "../../../intercept/call.ts";
import { KafkaProxy } from "../../wire/kafka/proxy.ts";
import type { ProxyListener } from "../../wire/kafka/types.ts";
import type { TargetInfo } from "../../faults/target.ts";
import type { ClusterSpec } from "../../control/api/types.ts";
import { readCommandConfig } from "../security/command-config.ts";
import type { Backend, BackendContext, ExternalAccess } from "../nodes/backend.ts";
import { loggerOf, NodeLog, parseLogLine } from "../nodes/node-log.ts";
import type { NodeListeners } from "../nodes/node.ts";
import { reachableHostOf } from "../nodes/ports.ts";
import { ExternalNode, type ExternalNodeDependencies } from "./node.ts";
import { bootstrapServersOf, externalTargetOf } from "./options.ts";
import { checkReachable } from "./reachability.ts";
import { MetadataSampler } from "./sampler.ts";
import { createProxySecurity, type ProxySecurity } from "./security.ts";
import { listStartOffsets } from "./start-offsets.ts";

const REQUEST_TIMEOUT_MS = 15_000;
/** The proxy follows the leaders more slowly than on a cluster of our own, because others share the brokers. */
const POLL_INTERVAL_MS = 1_000;

/** The cluster's addresses and the credentials for it. */
interface Upstream {
  readonly bootstrapServers: readonly Address[];
  readonly security: ConnectionSecurity;
}

/** Connects to the cluster at `spec.target`. Rejects with ClusterError if the options are invalid or it is unusable. */
export async function openExternal(context: BackendContext, spec: ClusterSpec): Promise<Backend> {
  const { directory, host, signal } = context;
  const bootstrapServers = bootstrapServersOf(spec);
  const configured = spec.commandConfig === undefined ? {} : readCommandConfig(spec.commandConfig);
  // Every connection of Holdfast's own gets its credentials from here, and with them the restriction to reads.
  const security = { ...configured, restriction: {} };
  const clientId = SUPERVISOR_CLIENT_ID;
  await checkReachable(bootstrapServers, {
    clientId,
    security,
    signal,
    timeoutMs: REQUEST_TIMEOUT_MS,
  });
  const advertised = Object.values(spec.advertise ?? {}).flatMap(
    (text) => parseAddress(text) ?? [],
  );
  const hosts = [reachableHostOf(host), ...advertised.map((address) => address.host)];
  const proxySecurity = await createProxySecurity(security, { dataDir: directory.path, hosts });
  return new ExternalBackend(context, spec, { bootstrapServers, security }, proxySecurity);
}

/** A running cluster behind the proxy. It has a node for each broker that the proxy has seen. */
class ExternalBackend implements Backend {
  readonly info: TargetInfo;
  readonly profile = "kafka";
  readonly security = null;
  readonly startTimeoutMs = REQUEST_TIMEOUT_MS;
  readonly external: ExternalAccess;
  readonly #context: BackendContext;
  readonly #spec: ClusterSpec;
  readonly #upstream: Upstream;
  readonly #tls: ProxySecurity["tls"];
  readonly #client: ClusterClient;
  readonly #nodes: ExternalNode[] = [];
  /** Counts the brokers before their ports have been reserved, because several may appear at once. */
  #brokerCount = 0;
  #proxy: KafkaProxy | null = null;
  #startOffsets: readonly StartOffset[] = [];

  constructor(
    context: BackendContext,
    spec: ClusterSpec,
    upstream: Upstream,
    { info, credentials, tls }: ProxySecurity,
  ) {
    this.info = externalTargetOf(spec.target ?? "");
    this.#context = context;
    this.#spec = spec;
    this.#upstream = upstream;
    this.#tls = tls;
    this.#client = new ClusterClient({
      ...upstream,
      clientId: SUPERVISOR_CLIENT_ID,
      timeoutMs: REQUEST_TIMEOUT_MS,
    });
    context.signal.addEventListener("abort", () => this.#client.close());
    const { ca, users } = credentials;
    this.external = {
      info,
      credentials,
      connection: {
        ...upstream.security,
        ...(ca !== null && { tls: { ca, acceptsAnyHost: true, ...users[0]?.identity } }),
      },
      startOffsets: async ({ relists }) =>
        relists ? (this.#startOffsets = await listStartOffsets(this.#client)) : this.#startOffsets,
    };
  }

  async start(listeners: NodeListeners): Promise<void> {
    const { directory, host } = this.#context;
    await this.external.startOffsets({ relists: true });
    const log = new NodeLog(join(directory.path, "proxy.log"));
    const logger = loggerOf((line) => {
      log.append(line);
      const [node] = this.#nodes;
      if (node !== undefined) listeners.onLine(node, () => parseLogLine(line));
    });
    const sampler = new MetadataSampler(this.#client);
    const shared = { listeners, sampler, log, logger, security: this.#upstream.security };
    this.#proxy = await KafkaProxy.start({
      ...this.#upstream,
      host,
      logger,
      tls: this.#tls,
      pollIntervalMs: POLL_INTERVAL_MS,
      onBroker: async ({ nodeId }, listener) => {
        const node =
          this.#nodes.find(({ id }) => id === nodeId) ?? (await this.#addNode(shared, listener));
        node.listener = listener;
        const { address, advertisedAddress, interceptor } = node;
        return { port: address.port, advertisedAddress, interceptor };
      },
    });
  }

  async refreshLedger(): Promise<void> {
    await this.#proxy?.refresh();
  }

  async close(): Promise<void> {
    this.#client.close();
    await this.#proxy?.close();
    for (const node of this.#nodes) node.close();
  }

  /** Rejects if there is no port. That fails the start, or later the request whose response names the broker. */
  async #addNode(shared: ExternalNodeDependencies, listener: ProxyListener): Promise<ExternalNode> {
    const { ports, host } = this.#context;
    const { basePort, advertise = {} } = this.#spec;
    const index = this.#brokerCount++;
    const { client: port } = await (basePort === undefined
      ? ports.reserve(undefined)
      : ports.fixed(basePort, index));
    const address = { host: reachableHostOf(host), port };
    const advertisedAddress = parseAddress(advertise[listener.nodeId] ?? "") ?? address;
    const node = new ExternalNode(shared, listener, { address, advertisedAddress });
    this.#nodes.push(node);
    return node;
  }
}
