import type { AuditOptions } from "../../../audit/checks/results/types.ts";
import type { AuditReport } from "../../../audit/report/model/types.ts";
import type { ScenarioName } from "../../../faults/scenarios/table.ts";
import type { NodeSelector } from "../../../faults/model/faults.ts";
import { ignore } from "../../../base/ignore.ts";
import { clientConfigOf } from "../api/client-config.ts";
import { coordinatorKeyOf } from "../api/coordinator-key.ts";
import { ClusterError } from "../../../client/errors.ts";
import type { PartitionState } from "../../../client/topic-problems.ts";
import type { ScenarioAim, ScenarioResult } from "../../../faults/model/types.ts";
import type {
  Acl,
  CertificateKind,
  ClientConfigs,
  Credentials,
  SecurityInfo,
} from "../api/security.ts";
import type {
  ClusterProfile,
  ClusterStatus,
  CoordinatorKey,
  LoggedRequest,
  PartitionStatus,
  ReadTopicOptions,
  RequestFaultRule,
  RequestFilter,
  StartOptions,
  TopicOptions,
  TopicRecord,
  WaitOptions,
} from "../api/types.ts";
import { checked, checkNoArguments, checkOptionNames } from "./arguments.ts";
import { type PartitionAnd, withPartition } from "./default-partition.ts";
import type { Connection } from "./connection.ts";
import { Fault } from "./fault.ts";
import { ClusterNode } from "./node.ts";
import { playScenario } from "./scenario-play.ts";
import type { SinkWatch } from "./sink-watch.ts";
import { type SendFunction, Traffic, type TrafficOptions } from "./traffic.ts";
import type { TrafficCluster } from "./traffic-topic.ts";

/** A node, or a selector such as `2` or `"leader:orders/0"`. */
export type NodeReference = ClusterNode | NodeSelector;

/** The options for moving a leader or a coordinator. */
export interface MoveOptions extends WaitOptions {
  /** The new leader, which must be an in-sync replica. Default: any other in-sync replica. */
  readonly to?: NodeReference | undefined;
}

/** The options of {@link Cluster.scenario}. */
export interface ScenarioOptions extends ScenarioAim {
  /** Kills and restarts the application. The scenarios that kill it require this, and the others ignore it. */
  readonly crash?: (() => void | Promise<void>) | undefined;
}

/** The options of {@link Cluster.expireSessions}. */
export interface ExpireSessionsOptions {
  /** Default: all users. */
  readonly user?: string | undefined;
  /** Default: all brokers. */
  readonly nodes?: readonly NodeReference[] | undefined;
}

/** The options of {@link Cluster.rotateCertificate}. */
export interface RotateCertificateOptions {
  /** Default: `"valid"`. */
  readonly to?: CertificateKind | undefined;
  /** Default: all brokers. */
  readonly nodes?: readonly NodeReference[] | undefined;
}

/**
 * A running cluster of real broker processes, from {@link startCluster} or {@link connectCluster}.
 *
 * Each method resolves when its effect is in force, and rejects with {@link ClusterError}. Mutations
 * take effect in the order of the calls; waits and queries never delay them.
 *
 * @group Classes
 */
export class Cluster {
  /**
   * The hook of the test that has the cluster as its fixture. `toHaveNoDataLoss` must end before that test does.
   * @internal
   */
  onTestFinished: ((hook: () => void) => void) | undefined;
  readonly #nodes: readonly ClusterNode[];
  readonly #connection: Connection;
  readonly #credentials: Credentials;
  /** The request faults and disk faults that were injected through this object. Other tests may share the cluster. */
  readonly #faults: Fault[] = [];
  /** The sinks of the running traffics that consumers write. */
  readonly #watches = new Set<SinkWatch>();
  #closing: Promise<void> | null = null;

  private constructor(connection: Connection, credentials: Credentials) {
    this.#credentials = credentials;
    this.#connection = connection;
    this.#nodes = connection.info.nodes.map(
      ({ id }) => new ClusterNode(connection, id, this.#faults),
    );
  }

  /** @internal */
  static async open(connection: Connection): Promise<Cluster> {
    return new Cluster(connection, await connection.call("credentials", {}));
  }

  /** All nodes, in the order of the `nodes` option. */
  get nodes(): readonly ClusterNode[] {
    return this.#nodes;
  }

  /** The advertised `host:port` of each broker, as kafkajs's `brokers` option takes them. */
  get brokers(): string[] {
    return this.#connection.info.nodes.flatMap(({ advertisedAddress }) => advertisedAddress ?? []);
  }

  /** The brokers as one comma-separated string, for `bootstrap.servers`. */
  get bootstrapServers(): string {
    return this.brokers.join(",");
  }

  /**
   * The base URL of the HTTP control API, which offers these operations to any language, and of the console.
   * Its path is the cluster's token: append to it, and keep it secret.
   */
  get controlUrl(): string {
    return this.#connection.info.controlUrl;
  }

  /** The URL of the cluster's schema registry, for `schema.registry.url`. It does not check compatibility. */
  get schemaRegistryUrl(): string {
    return this.#connection.info.schemaRegistryUrl;
  }

  /** The directory that holds the nodes' data directories and log files. */
  get dataDir(): string {
    return this.#connection.info.dataDir;
  }

  /** The profile with which the cluster was started. */
  get profile(): ClusterProfile {
    return this.#connection.info.profile;
  }

  /** The cluster's security protocol, SASL mechanism and user names. */
  get security(): SecurityInfo {
    return this.#connection.info.security;
  }

  /** The certificate authority and the users' secrets, for a client that `clientConfig` does not know. */
  get credentials(): Credentials {
    return this.#credentials;
  }

  /**
   * Returns the config with which a client connects: the brokers and, on a secured cluster, the
   * certificates and the credentials of `user`, by default the first. Throws `NOT_FOUND`.
   *
   * @example const kafka = new Kafka(cluster.clientConfig("kafkajs", { user: "billing" }));
   */
  clientConfig<Client extends keyof ClientConfigs>(
    client: Client,
    options: { readonly user?: string | undefined } = {},
  ): ClientConfigs[Client] {
    // A misspelled option would select the first user, who may have more rights.
    checkOptionNames("clientConfig", options, ["user"]);
    return clientConfigOf(this.#connection.info, this.#credentials, { client, user: options.user });
  }

  /** Returns the node with this id. Throws `NOT_FOUND`. */
  node(id: number): ClusterNode {
    const node = this.nodes.find((each) => each.id === id);
    if (node !== undefined) return node;
    const ids = this.nodes.map((each) => each.id).join(", ");
    throw new ClusterError("NOT_FOUND", `Unknown node ${JSON.stringify(id)}; the nodes are ${ids}`);
  }

  /** Returns the partition's leader. If it has none that is running, waits for an election. */
  leaderOf(topic: string, partition = 0, options: WaitOptions = {}): Promise<ClusterNode> {
    return this.#findNode(`leader:${topic}/${partition}`, options);
  }

  /**
   * Returns the broker that coordinates a group or a transactional id, whether or not it exists yet. For
   * `{ group, topic, partition }`, it returns the share coordinator. The cluster has none until its first share
   * consumer has joined, so the call waits for that.
   */
  async coordinatorOf(options: CoordinatorKey & WaitOptions): Promise<ClusterNode> {
    const key = coordinatorKeyOf("coordinatorOf", checked(options));
    const wait = { timeoutMs: options.timeoutMs };
    if (!("group" in key))
      return this.#findNode(`transaction-coordinator:${key.transactionalId}`, wait);
    const { group, ...sharePartition } = key;
    return this.#findNode(`coordinator:${group}`, { ...sharePartition, ...wait });
  }

  /** Returns the active controller. If there is none, waits for an election. */
  controller(options: WaitOptions = {}): Promise<ClusterNode> {
    return this.#findNode("controller", options);
  }

  /** Returns the nodes' states, each partition's leader and ISR, each replica's offsets, and the active faults. */
  status(): Promise<ClusterStatus> {
    return this.#connection.call("status", {});
  }

  /**
   * Resolves when all nodes are running, all controllers are voters, each broker follows the active one, and every
   * partition has a leader and a full ISR. A timeout's message says which of these does not hold. Like every call
   * that needs the controller quorum, it rejects with `INVALID_STATE` after about a second if that is lost.
   */
  async waitUntilHealthy(options: WaitOptions = {}): Promise<void> {
    await this.#connection.call("waitUntilHealthy", options);
  }

  /**
   * Resolves with a partition's state when its ISR has exactly `size` members. The partition goes before the options,
   * and is 0 by default. A follower that is running but cannot reach its leader leaves the ISR only after `replica.lag.time.max.ms`.
   *
   * Only the active controller changes an ISR, and by default every node is in its quorum. To kill two of three
   * brokers, give them only the role `"broker"` in the cluster's option `nodes`, and add a node with the role `"controller"`.
   *
   * @example await cluster.waitForIsr("orders", { size: 1 });
   */
  async waitForIsr(
    topic: string,
    ...args: PartitionAnd<{ readonly size: number } & WaitOptions>
  ): Promise<PartitionStatus> {
    const [partition, options] = withPartition(args);
    return this.#connection.call("waitForIsr", { partition, ...checked(options), topic });
  }

  /**
   * Resolves with a partition's state when the node `from` no longer leads it. `leader` is then another node, or null
   * if the partition is offline. An old leader that cannot reach the controller may still act as the leader.
   * The partition goes before the options, and is 0 by default.
   *
   * @example await cluster.waitForLeaderChange("orders", { from: leader });
   */
  async waitForLeaderChange(
    topic: string,
    ...args: PartitionAnd<{ readonly from: ClusterNode | number } & WaitOptions>
  ): Promise<PartitionStatus> {
    const [partition, options] = withPartition(args);
    return this.#connection.call("waitForLeaderChange", { partition, ...checked(options), topic });
  }

  /** Creates a topic, and resolves when its partitions have leaders that all brokers know. */
  async createTopic(
    topic: string,
    options: TopicOptions<ClusterNode | number> & WaitOptions = {},
  ): Promise<void> {
    await this.#connection.call("createTopic", { ...checked(options), topic });
  }

  /**
   * Returns the records that a `read_committed` consumer gets from a topic, ordered by partition and then by offset.
   * It uses no group, and neither the audit nor a request fault sees it.
   *
   * It waits until each partition's leader has committed all records that it had at the call, and the transactions among
   * them have ended. So it can directly follow a kill, a commit or a send with `acks=1`, and traffic may go on meanwhile.
   *
   * It never returns a part of these records. It rejects with `INVALID_STATE` after about a second if they cannot be read
   * until you start or reconnect a node, as below `min.insync.replicas`, and also if they exceed 64 MiB as JSON. It rejects
   * with `NOT_FOUND` for an unknown topic, `TIMEOUT` if a partition stays offline or a transaction stays open, and
   * `INVALID_ARGUMENT` if a record needs `encoding: "base64"`.
   * While a broker is down, it needs the controller quorum to know the current leaders.
   *
   * @example const values = (await cluster.readTopic("orders")).map(({ value }) => value);
   */
  async readTopic(topic: string, options: ReadTopicOptions = {}): Promise<readonly TopicRecord[]> {
    return (await this.#connection.call("readTopic", { ...checked(options), topic })).records;
  }

  /**
   * Calls `send` again and again, each time with a new id, until {@link Traffic.stop} or {@link close}. `send` puts the id
   * anywhere in a record. `stop` then tells which acknowledged ids the topic lacks, so it also finds a loss inside the client.
   * With {@link TrafficOptions.sink}, it follows the ids into a consumer's store.
   * The sends run in this process, on real timers. Throws `INVALID_STATE` under fake timers, and `INVALID_ARGUMENT`.
   *
   * @example
   * const send = (id) => producer.send({ topic: "orders", messages: [{ key: id, value: "one teapot" }] });
   * const traffic = cluster.keepSending("orders", send);
   * await traffic.waitForAcks(100);
   * await cluster.scenario("unreplicated-tail", { topic: "orders" });
   * await traffic.waitForAcks(100);
   * await expect(traffic).toHaveNoDataLoss();
   */
  keepSending(topic: string, send: SendFunction, options: TrafficOptions = {}): Traffic {
    const cluster: TrafficCluster = {
      closed: this.#connection.closed.signal,
      ping: () => void this.#connection.call("info", {}).catch(ignore),
      faults: this.#faults,
      readIds: (name, from, wait) =>
        this.#connection.call("readIds", { topic: name, ...from, ...wait }),
      readGroups: async (name) =>
        (await this.#connection.call("readGroups", { topic: name })).groups,
      watches: this.#watches,
      audits: {
        begin: () => this.#connection.call("beginTraffic", {}),
        record: (traffic) => this.#connection.call("recordTraffic", traffic),
        run: (traffic) => this.#connection.call("auditTraffic", traffic),
        diagnoseFetches: async (name, durationMs) =>
          (await this.#connection.call("diagnoseFetches", { topic: name, durationMs })).sentences,
      },
      partitionsOf: (name) => this.#partitionsOf(name),
      diagnose: (name, { durationMs }) =>
        this.#connection.call("diagnoseWrites", { topic: name, durationMs }),
    };
    const { onTestFinished } = this;
    return Object.assign(new Traffic(cluster, topic, send, options), { onTestFinished });
  }

  /** Moves a partition's leadership without a failure, as a rebalancing tool would. Returns the new leader. */
  async moveLeader(topic: string, partition = 0, options: MoveOptions = {}): Promise<ClusterNode> {
    const input = { ...checked(options), topic, partition };
    return this.node((await this.#connection.call("moveLeader", input)).id);
  }

  /** Moves the coordinator of a group, a share partition or a transactional id to another broker, and returns that broker. */
  async moveCoordinator(options: CoordinatorKey & MoveOptions): Promise<ClusterNode> {
    return this.node((await this.#connection.call("moveCoordinator", checked(options))).id);
  }

  /**
   * Makes a consumer group rebalance, and resolves when it is stable again. In a classic group, all
   * members rejoin. With `group.protocol=consumer`, they hand over the share of a temporary member
   * and then get it back, which takes about two heartbeat intervals (10 s by default). That share may be
   * empty unless the group has more partitions than members.
   */
  async rebalance(group: string, options: WaitOptions = {}): Promise<void> {
    await this.#connection.call("rebalance", { ...checked(options), group });
  }

  /** Adds `count` partitions to a topic, and returns its partition count when all brokers know their leaders. */
  async addPartitions(topic: string, count = 1, options: WaitOptions = {}): Promise<number> {
    const input = { ...checked(options), topic, count };
    return (await this.#connection.call("addPartitions", input)).partitionCount;
  }

  /**
   * Sets configs of a topic, or removes those whose value is null. Returns the configs that undo the change.
   *
   * @example await cluster.configureTopic("orders", { "min.insync.replicas": 1 });
   */
  async configureTopic(
    topic: string,
    config: Readonly<Record<string, string | number | boolean | null>>,
    options: WaitOptions = {},
  ): Promise<Record<string, string | null>> {
    const input = { ...checked(options), topic, config };
    return (await this.#connection.call("configureTopic", input)).previous;
  }

  /**
   * Sets configs of a group, or removes those whose value is null. The group need not exist yet. Resolves when the
   * brokers have the change, with the configs that undo it. Rejects with `INVALID_CONFIG` for a bad key or value.
   *
   * @example await cluster.configureGroup("workers", { "share.auto.offset.reset": "earliest" });
   */
  async configureGroup(
    group: string,
    config: Readonly<Record<string, string | number | boolean | null>>,
    options: WaitOptions = {},
  ): Promise<Record<string, string | null>> {
    const input = { ...checked(options), group, config };
    return (await this.#connection.call("configureGroup", input)).previous;
  }

  /** Moves a partition to these nodes. Returns the ids of the previous ones when the reassignment is complete. */
  async reassign(
    topic: string,
    partition: number,
    replicas: readonly (ClusterNode | number)[],
    options: WaitOptions = {},
  ): Promise<readonly number[]> {
    const input = { ...checked(options), topic, partition, replicas };
    return (await this.#connection.call("reassign", input)).previous;
  }

  /** Elects any running replica of an offline partition, even if that loses records. Returns the leader. */
  async electUnclean(
    topic: string,
    partition = 0,
    options: WaitOptions = {},
  ): Promise<ClusterNode> {
    const input = { ...checked(options), topic, partition };
    return this.node((await this.#connection.call("electUnclean", input)).id);
  }

  /** Makes a partition forget the producers without an open transaction, as after `producer.id.expiration.ms`. */
  async expireProducers(topic: string, partition = 0, options: WaitOptions = {}): Promise<void> {
    await this.#connection.call("expireProducers", { ...checked(options), topic, partition });
  }

  /**
   * Makes the coordinator forget a transactional id, as after `transactional.id.expiration.ms`. It waits until the
   * id has no open transaction.
   */
  async expireTransactionalId(transactionalId: string, options: WaitOptions = {}): Promise<void> {
    await this.#connection.call("expireTransactionalId", { ...checked(options), transactionalId });
  }

  /**
   * Expires SASL sessions, and returns their number. As in Kafka (KIP-368), the broker closes each
   * connection at its next request, unless that request starts a re-authentication.
   */
  async expireSessions(options: ExpireSessionsOptions = {}): Promise<number> {
    return (await this.#connection.call("expireSessions", checked(options))).count;
  }

  /**
   * Gives brokers a new key and certificate without a restart. Open connections are kept.
   *
   * @example await cluster.rotateCertificate({ nodes: ["leader:orders/0"], to: "expired" });
   */
  async rotateCertificate(options: RotateCertificateOptions = {}): Promise<void> {
    await this.#connection.call("rotateCertificate", checked(options));
  }

  /** Adds an ACL, and resolves when all brokers that reach the active controller enforce it. */
  async grantAcl(acl: Acl & WaitOptions): Promise<void> {
    await this.#connection.call("grantAcl", acl);
  }

  /**
   * Removes an ACL from all brokers that reach the active controller. Open connections lose the right
   * too. Rejects with `NOT_FOUND` unless the cluster has exactly this ACL.
   */
  async revokeAcl(acl: Acl & WaitOptions): Promise<void> {
    await this.#connection.call("revokeAcl", acl);
  }

  /** Crashes all nodes at once with SIGKILL. Everything that they have written survives. */
  async kill(): Promise<void> {
    checkNoArguments("kill", arguments.length);
    await this.#connection.call("kill", { nodes: ["all"] });
  }

  /** Simulates a power loss on all nodes at once, as {@link ClusterNode.powerOff} does. What they have not fsynced is lost. */
  async powerOff(): Promise<void> {
    checkNoArguments("powerOff", arguments.length);
    await this.#connection.call("powerOff", { nodes: ["all"] });
  }

  /** Starts all nodes that are not running, and resolves when they serve clients. */
  async start(options: StartOptions = {}): Promise<void> {
    await this.#connection.call("start", { ...checked(options), nodes: ["all"] });
  }

  /**
   * Blocks all traffic between nodes of different groups, in addition to earlier partitions.
   * Clients still reach every node.
   *
   * @example await cluster.partitionNetwork([1], [2, 3]);
   */
  async partitionNetwork(...groups: readonly (readonly NodeReference[])[]): Promise<void> {
    await this.#connection.call("partitionNetwork", { groups });
  }

  /** Blocks traffic in one direction only: from one node to another. */
  async blockLink(link: {
    readonly from: NodeReference;
    readonly to: NodeReference;
  }): Promise<void> {
    const { from, to } = checked(link);
    await this.#connection.call("partitionNetwork", { groups: [[from], [to]], oneWay: true });
  }

  /** Blocks all traffic between one node and the others. Clients still reach it. */
  async isolate(node: NodeReference): Promise<void> {
    await this.#connection.call("isolate", { node });
  }

  /** Delays each message from one node to another by `latencyMs`. Either may be `"all"`. */
  async degrade(link: {
    readonly from: NodeReference;
    readonly to: NodeReference;
    readonly latencyMs: number;
  }): Promise<void> {
    await this.#connection.call("degrade", checked(link));
  }

  /** Undoes `partitionNetwork`, `blockLink`, `isolate` and `degrade`, and nothing else. */
  async heal(): Promise<void> {
    await this.#connection.call("heal", {});
  }

  /**
   * Fails, drops or delays the client requests that match the rule.
   *
   * @example await cluster.injectRequestFault({ api: "Produce", topic: "orders", action: "drop-response", times: 1 });
   */
  async injectRequestFault(rule: RequestFaultRule<ClusterNode | number>): Promise<Fault> {
    const { id } = await this.#connection.call("injectRequestFault", rule);
    const fault = new Fault(this.#connection, id);
    this.#faults.push(fault);
    return fault;
  }

  /**
   * Waits for a request of the application, aims a sequence of faults at the partition or coordinator
   * that it uses, and restores the cluster. Scenarios run one at a time, in the order of the calls.
   *
   * Rejects with `INVALID_STATE` if it has tested nothing: no request came within `timeoutMs`, or the scenario does not
   * apply, as when a leader cannot move because its partition has one replica.
   *
   * @example await cluster.scenario("unreplicated-tail", { topic: "orders" });
   */
  scenario(name: ScenarioName, options: ScenarioOptions = {}): Promise<ScenarioResult> {
    const playing = this.#play(name, options).catch((error: unknown) => {
      // A test awaits its scenario after its sends. If it ends before that, the close is no unhandled rejection.
      if (error instanceof ClusterError && error.code === "CLOSED") playing.catch(ignore);
      throw error;
    });
    return playing;
  }

  async #play(name: ScenarioName, options: ScenarioOptions): Promise<ScenarioResult> {
    // An earlier test on this cluster may have failed before it stopped its traffic.
    const watches = [...this.#watches].filter(({ consumers }) => !consumers.hasEnded);
    return await playScenario(this.#connection, name, checked(options), watches);
  }

  /**
   * Ends all scenarios before their next fault, and takes back their faults. Your own faults stay in force. Unless one
   * of those is on a node, a disk or the network, it then waits until the cluster is healthy.
   */
  async cancelScenarios(): Promise<void> {
    await this.#connection.call("cancelScenarios", {});
  }

  /** Returns the client requests that the nodes have received and that match the filter, oldest first. */
  async requests(
    filter: RequestFilter<ClusterNode | number> = {},
  ): Promise<readonly LoggedRequest[]> {
    return (await this.#connection.call("requests", filter)).requests;
  }

  /**
   * Compares everything that clients have sent and received so far with the logs, and reports the
   * records that were lost, duplicated, abandoned or skipped. It changes nothing in the cluster.
   *
   * It waits up to `timeoutMs` for each partition to have a leader that has committed its records, and
   * is otherwise inconclusive. Nodes may be down and clients may still be running.
   *
   * @example expect(await cluster.audit()).toHaveNoDataLoss();
   */
  async audit(options: AuditOptions & WaitOptions = {}): Promise<AuditReport> {
    // A test that names its topics may share the cluster, so only its own faults count.
    const faultIds = checked(options).topics && this.#faults.map(({ id }) => id);
    return this.#connection.call("audit", { ...options, faultIds });
  }

  /**
   * Changes the `host:port` that brokers advertise to clients, by node id. Use it when a proxy's or
   * a container's ports are known only after the start. It restarts the brokers whose address changes.
   */
  async advertise(addresses: Readonly<Record<number, string>>): Promise<void> {
    await this.#connection.call("advertise", { addresses });
  }

  /** Ends all nodes, frees their ports, and removes a temporary data directory. Idempotent. */
  close(): Promise<void> {
    return (this.#closing ??= this.#close());
  }

  /** Closes the cluster at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #close(): Promise<void> {
    this.#connection.closed.abort(new ClusterError("CLOSED", "The cluster has been closed"));
    try {
      await this.#connection.call("close", {});
    } catch (error) {
      if (!(error instanceof ClusterError && error.code === "CLOSED")) throw error;
    }
  }

  async #partitionsOf(topic: string): Promise<PartitionState[] | null> {
    const { nodes, partitions } = await this.status();
    const ofTopic = partitions.filter((partition) => partition.topic === topic);
    // Any broker that responds has the internal topics. But it may have missed the creation of this one.
    const haveAllResponded =
      partitions.length > 0 && nodes.every(({ state }) => state === "running");
    if (ofTopic.length === 0 && !haveAllResponded) return null;
    return ofTopic.map(({ leader, logs }) => ({
      leader,
      logEndOffset: logs.find(({ node }) => node === leader)?.logEndOffset ?? null,
    }));
  }

  async #findNode(node: NodeSelector, options: WaitOptions): Promise<ClusterNode> {
    const { id } = await this.#connection.call("findNode", { ...checked(options), node });
    return this.node(id);
  }
}
