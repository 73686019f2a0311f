// The target "holdfast": each node is a `bin/broker` process, which hosts its own interceptor.
import { existsSync } from "node:fs";
import { join } from "node:path";
import { addressText } from "../../../base/address.ts";
import { assert, must } from "../../../base/assert.ts";
import { ClusterError } from "../../../client/errors.ts";
import { within } from "../../../client/wait.ts";
import { allDirectoriesOf, metadataLogDirOf } from "../../../server/config/directories.ts";
import type { BrokerConfig } from "../../../server/config/keys.ts";
import type {
  NodeCallInput,
  NodeCallName,
  NodeCallOutput,
  NodeView,
} from "../../../server/process/parent.ts";
import type { ReplicaOffsets } from "../../../client/replica-offsets.ts";
import { PAGE_CACHE_PREFIX } from "../../../storage/disk/page-cache-records.ts";
import type { CertificateKind } from "../../control/api/security.ts";
import type { ClusterSpec, NodeInfo } from "../../control/api/types.ts";
import type { Backend, BackendContext } from "../nodes/backend.ts";
import { removeEntries } from "../nodes/data-directory.ts";
import { checkHasNoForeignFiles } from "../nodes/data-files.ts";
import { type ClusterLayout, planCluster } from "../nodes/layout.ts";
import { checkConfig, overridesOf, resolveOverrides, settingsOf } from "../nodes/node-config.ts";
import { exitReasonIn, parseLogLine } from "../nodes/node-log.ts";
import { NodeProcess } from "./process.ts";
import {
  type BrokerProgram,
  type PartitionId,
  type NodeListeners,
  type NodePlan,
  type NodeSettings,
  SupervisedNode,
  VIEW_TIMEOUT_MS,
} from "../nodes/node.ts";
import { LOOPBACK } from "../nodes/ports.ts";

/** How long a node may take to confirm a call. Only a hung process takes that long. */
const CALL_TIMEOUT_MS = 15_000;
/** The broker's exit code for an invalid configuration. */
const BAD_CONFIGURATION = 78;

const PROGRAM: BrokerProgram = {
  stopTimeoutMs: 15_000,
  parseLine: parseLogLine,
  exitReasonIn,
  // SIGTERM ends a process that has not installed its signal handlers yet.
  isCleanExit: (code) => code === 0 || code === "SIGTERM",
  isConfigError: (code) => code === BAD_CONFIGURATION,
};

/** Plans a cluster of Holdfast brokers. Rejects with ClusterError. */
export async function openHoldfast(context: BackendContext, spec: ClusterSpec): Promise<Backend> {
  const cluster = await planCluster(context, { ...spec, target: "holdfast" });
  return {
    info: { kind: "holdfast", name: "Holdfast" },
    profile: cluster.profile,
    security: cluster.security,
    startTimeoutMs: 60_000,
    async start(listeners) {
      checkConfig(settingsOf(spec.config));
      const nodes = cluster.nodes.map(
        (layout) => new HoldfastNode(listeners, { cluster, layout, spec }),
      );
      checkHasQuorumData(nodes, cluster.dataDir);
      for (const node of nodes) listeners.onAdd(node);
      await Promise.all(nodes.map((node) => node.renewCertificate()));
      context.signal.throwIfAborted();
      for (const node of nodes) node.spawn();
    },
  };
}

/** A Holdfast broker. It alone can lose power, and have faults on its disk and its clock. */
export class HoldfastNode extends SupervisedNode<NodeProcess> {
  #config: BrokerConfig;
  clockSkewMs = 0;
  certificateKind: CertificateKind = "valid";
  /** The process that has lost power. It never runs again, and exists only to keep its connections open. */
  #frozen: NodeProcess | null = null;

  /** Creates the node without a process. Throws INVALID_CONFIG or START_FAILED. */
  constructor(listeners: NodeListeners, plan: NodePlan) {
    super(listeners, plan, PROGRAM);
    checkConfig(settingsOf(plan.layout.options.config), { allowsDirectories: true });
    this.#config = this.#configWith({});
    for (const directory of allDirectoriesOf(this.#config)) checkHasNoForeignFiles(directory);
  }

  get endpoint(): SupervisedNode["endpoint"] {
    return { security: this.cluster.security?.supervisorConnection ?? {}, ...this.address };
  }

  /** The static config of the node's current or next process. */
  get config(): BrokerConfig {
    return this.#config;
  }

  override get ownedPid(): number | null {
    return super.ownedPid ?? this.#frozen?.pid ?? null;
  }

  get emulatesPageCache(): boolean {
    return this.#config["holdfast.disk.page.cache"] !== "os";
  }

  protected get locations(): Pick<NodeInfo, "adminUrl" | "dataDir"> {
    return {
      adminUrl: `http://${addressText({ host: this.address.host, port: this.layout.ports.admin })}`,
      dataDir: must(this.#config["log.dirs"][0], "log.dirs must have been validated"),
    };
  }

  validate(change: Partial<NodeSettings>): void {
    checkConfig(settingsOf(change.config));
    this.#configWith(change);
  }

  override configure(change: Partial<NodeSettings>): void {
    this.#config = this.#configWith(change);
    super.configure(change);
  }

  /** Writes a new certificate for the node's current addresses, if it has a TLS listener. */
  async renewCertificate(kind = this.certificateKind): Promise<void> {
    const security = this.#listenerSecurity();
    if (security?.hasTls !== true) return;
    this.certificateKind = kind;
    const advertisedHost = this.settings.advertisedAddress.replace(/^\[|\]?:\d+$/g, "");
    await security.writeKeystore(this.id, [this.address.host, advertisedHost], kind);
  }

  spawn(): void {
    this.adopt(
      new NodeProcess({
        file: this.#listenerSecurity()?.files.brokerProperties,
        overrides: overridesOf(this.cluster, this.layout, this.settings),
        isSupervised: true,
        onLine: (line) => this.onLine(line),
        onMessage: (message) => {
          if (message.kind === "listening") this.listeners.onChange(this);
          this.listeners.onMessage(this, message);
        },
      }),
    );
    this.send("skewClock", { ms: this.clockSkewMs });
    this.listeners.onSpawn(this);
    const nodes = this.cluster.nodes.map(({ id, ports }) => ({
      nodeId: id,
      host: LOOPBACK,
      port: ports.controller,
    }));
    this.send("begin", { nodes, ledger: this.listeners.newLedger(this) });
  }

  send<Name extends NodeCallName>(name: Name, input: NodeCallInput<Name>): void {
    void this.process?.call(name, input);
  }

  async call<Name extends NodeCallName>(
    name: Name,
    input: NodeCallInput<Name>,
  ): Promise<NodeCallOutput<Name> | undefined> {
    if (this.process === null) return undefined;
    const calling = this.process.call(name, input).then((output) => ({ output }));
    const result = await within(CALL_TIMEOUT_MS, calling);
    if (result !== undefined) return result.output;
    throw new ClusterError(
      "TIMEOUT",
      `Node ${this.id} did not respond to the supervisor within ${CALL_TIMEOUT_MS} ms. ` +
        "If its process was frozen from outside, the operation takes effect when it resumes.",
    );
  }

  async view(timeoutMs = VIEW_TIMEOUT_MS): Promise<NodeView | null> {
    if (this.process === null || this.state !== "running") return null;
    return (await within(timeoutMs, this.process.call("view", null))) ?? null;
  }

  async replicas(
    ids: readonly PartitionId[],
    timeoutMs: number,
  ): Promise<readonly (ReplicaOffsets | null)[] | null> {
    if (this.process === null || this.state !== "running") return null;
    return (await within(timeoutMs, this.process.call("replicas", { ids }))) ?? null;
  }

  /**
   * Freezes the process before it returns, and then discards the writes that were not fsynced. A killed process would
   * close its connections, and so tell clients and other nodes what a machine without power cannot.
   */
  async powerOff(): Promise<void> {
    const { process } = this;
    if (process !== null) {
      this.listeners.onEnding(this);
      this.#frozen = process;
      process.freeze();
      void process.closed.then(() => {
        this.#frozen = null;
        // A system call that was in progress at the freeze may have created a page cache file since.
        this.onExit();
      });
    }
    this.exitState = "powered-off";
    // Nodes that lose power together are all frozen before the first deletes a file.
    await process?.exited;
    if (process === null) this.onExit();
  }

  override async killFrozenProcess(): Promise<void> {
    await this.#frozen?.kill();
  }

  async wipe(): Promise<void> {
    await this.killFrozenProcess();
    this.#removeFiles(() => true);
  }

  /** Sets the offset of the wall clock, for this and all later processes. */
  async skewClock(ms: number): Promise<void> {
    this.clockSkewMs = ms;
    await this.call("skewClock", { ms });
  }

  /** The broker ends a shutdown that makes no progress, as long as its event loop runs. */
  protected override async watchesOwnShutdown(): Promise<boolean> {
    if (this.process === null) return false;
    return (await within(CALL_TIMEOUT_MS, this.process.call("ping", null))) !== undefined;
  }

  protected override onExit(): void {
    if (this.exitState === "powered-off")
      this.#removeFiles((name) => name.startsWith(PAGE_CACHE_PREFIX));
    super.onExit();
  }

  /** Returns the config that a change would give. Throws INVALID_CONFIG. */
  #configWith(change: Partial<NodeSettings>): BrokerConfig {
    const overrides = overridesOf(this.cluster, this.layout, this.settingsWith(change));
    return resolveOverrides(this.id, { ...this.#listenerSecurity()?.secretConfig, ...overrides });
  }

  /** A node that is only a controller has no client listener to secure. */
  #listenerSecurity(): ClusterLayout["security"] {
    return this.isBroker ? this.cluster.security : null;
  }

  #removeFiles(matches: (name: string) => boolean): void {
    assert(this.process === null, "the node must not have a process");
    for (const directory of allDirectoriesOf(this.#config)) removeEntries(directory, matches);
  }
}

/** Narrows a node of a target with a capability that only Holdfast has. */
export function asHoldfastNode(node: SupervisedNode): HoldfastNode {
  assert(node instanceof HoldfastNode, "the node must be a Holdfast broker");
  return node;
}

/**
 * Throws START_FAILED if some controllers have the data of an earlier cluster, but no majority does.
 * A controller with an empty disk has no vote until a leader adds it, so the start could only time out.
 */
function checkHasQuorumData(nodes: readonly HoldfastNode[], dataDir: string): void {
  const directories = nodes
    .filter(({ isController }) => isController)
    .map(({ config }) => metadataLogDirOf(config));
  const lost = directories.filter((path) => !existsSync(join(path, "meta.properties")));
  const keptCount = directories.length - lost.length;
  if (keptCount === 0 || keptCount > lost.length) return;
  throw new ClusterError(
    "START_FAILED",
    `The data of ${lost.length} of ${directories.length} controllers is missing (${lost.join(", ")}), ` +
      "and the quorum cannot elect a leader without a majority. " +
      `Restore that data, or delete ${dataDir} to start an empty cluster.`,
  );
}
