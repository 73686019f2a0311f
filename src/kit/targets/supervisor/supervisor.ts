import { must } from "../../../base/assert.ts";
import { ignore } from "../../../base/ignore.ts";
import { KeyedMutex } from "../../../base/keyed-mutex.ts";
import type { PartitionView } from "../../../server/process/parent.ts";
import type { RecordedFault } from "../../../timeline/source.ts";
import type { NodeSelector } from "../../../faults/model/faults.ts";
import { type ClusterFaultKind, type Injected, sentenceOf } from "../../../faults/table.ts";
import type { ActiveFaults } from "../../control/api/active-faults.ts";
import { clientConfigOf } from "../../control/api/client-config.ts";
import { coordinatorKeyOf } from "../../control/api/coordinator-key.ts";
import type { AffectedNodes, InputOf, Operations, OutputOf } from "../../control/api/operations.ts";
import type {
  ClusterInfo,
  ClusterSpec,
  ClusterStatus,
  FaultInfo,
  NodeInfo,
  PartitionStatus,
  RequestFaultRule,
  RequestFilter,
  RequestMatch,
  StartOptions,
  WaitOptions,
} from "../../control/api/types.ts";
import { Admin } from "./admin.ts";
import { Auditor } from "./audit-process.ts";
import type { Backend } from "../nodes/backend.ts";
import { Capabilities } from "./capabilities.ts";
import { diskFault } from "./disk-fault.ts";
import { expireTransactionalId } from "./expiry.ts";
import { FaultHistory } from "./fault-history.ts";
import { FaultRegistry } from "./faults.ts";
import { findObstacles } from "./high-watermark.ts";
import { asHoldfastNode } from "../holdfast/node.ts";
import { Links } from "./links.ts";
import type { NodeListeners, SupervisedNode } from "../nodes/node.ts";
import { partitionStatusesOf } from "./partition-status.ts";
import { isLive } from "./quorum.ts";
import { checkApi } from "./request-fault.ts";
import { readGroups, readIds, readTopic } from "./read-topic.ts";
import { rebalanceGroup } from "./rebalance.ts";
import { RequestFaults } from "./request-faults.ts";
import { RequestGate } from "../../wire/request-gate.ts";
import { SecurityOperations } from "./security.ts";
import {
  brokersIn,
  brokerWithId,
  idsOf,
  infoOf,
  invalidState,
  receiversOf,
  Selection,
  withProcesses,
} from "./selectors.ts";
import { clusterDeadline, Snapshot } from "./snapshot.ts";
import { stateFaultsOf } from "./state-faults.ts";
import { checkStoredCluster } from "./stored-cluster.ts";
import { StartedScenarios } from "./started-scenarios.ts";
import { type Deadline, Pending, within } from "../../../client/wait.ts";
import { ClusterTarget } from "./target.ts";
import * as topicChanges from "./topic-changes.ts";
import { ClusterTimeline, type TimelineHost } from "./timeline.ts";
import { WipedDisks } from "./wiped-disks.ts";
import { diagnoseWrites } from "./write-diagnosis.ts";

/** How long an admin operation keeps later mutations waiting. One that takes longer is waiting for the cluster. */
const ADMIN_HOLD_MS = 1_000;

/** The services that the host process provides to the supervisor. */
export interface SupervisorHost extends Pick<NodeListeners, "onLine">, TimelineHost {
  /** The `info` of a node has changed. */
  readonly onChange: () => void;
  /** Reserves a free port until the cluster closes. */
  readonly reservePort: () => Promise<number>;
  /** Ends the nodes and frees the cluster's resources. */
  readonly close: () => Promise<void>;
}

type NodeList = readonly SupervisedNode[];

/** The nodes that are to serve after a start or restart, and those of them that need a new process. */
type Launch = Readonly<Record<"nodes" | "toSpawn", NodeList>>;

/** The operations on one cluster. `Cluster` and `ClusterNode` document what they do. */
export class Supervisor implements Operations {
  readonly security: Backend["security"];
  readonly target: ClusterTarget;
  /** The URLs of the control API and the schema registry. Each is empty until its server has started. */
  controlUrl = "";
  schemaRegistryUrl = "";
  readonly #host: SupervisorHost;
  readonly #backend: Backend;
  readonly #capabilities: Capabilities;
  /** The list grows when the backend adds a node. */
  readonly #nodes: SupervisedNode[] = [];
  readonly #links = new Links(this.#nodes);
  readonly #timeline: ClusterTimeline;
  readonly #auditor: Auditor;
  readonly #history = new FaultHistory({
    append: (fact) => this.#timeline.writer.append(fact),
    nowMs: () => this.#timeline.nowMs(),
    scenario: () => this.target.scenario,
  });
  readonly #faults = new FaultRegistry(this.#history);
  readonly #requestFaults: RequestFaults;
  readonly #securityOperations: SecurityOperations;
  readonly #gate = new RequestGate(this.#nodes);
  readonly #scenarios = new StartedScenarios();
  readonly #mutations = new KeyedMutex();
  readonly wipes: WipedDisks;
  /** The mutations that are queued or in progress. */
  #mutationCount = 0;
  /** Whether the internal topics were wiped with all others, and have not been created again. */
  #lacksInternalTopics = false;

  constructor(host: SupervisorHost, backend: Backend, spec: ClusterSpec) {
    this.#host = host;
    this.#backend = backend;
    this.#capabilities = new Capabilities(backend.info, this.#nodes);
    this.wipes = new WipedDisks(this.#nodes, {
      votesWithEmptyDisk: backend.info.kind === "kafka",
    });
    this.security = backend.security;
    this.#securityOperations = new SecurityOperations(backend.security, this.#history);
    this.#timeline = new ClusterTimeline(host, backend, spec.ledger);
    this.#auditor = new Auditor(host.signal);
    this.#requestFaults = new RequestFaults({ registry: this.#faults, dataDir: host.dataDir });
    this.target = new ClusterTarget(
      {
        cluster: this,
        capabilities: () => this.#capabilities.all,
        gate: this.#gate,
        history: this.#history,
        reserveFault: (rule) => {
          this.#capabilities.checkRule(rule, receiversOf(this.nodes, rule));
          return this.#requestFaults.reserve(rule);
        },
        readRequestLog: () => this.#requestFaults.entries(this.nodes),
        takeSnapshot: () => this.#snapshot(),
        signal: host.signal,
      },
      this.nodes,
    );
  }

  get nodes(): NodeList {
    return this.#nodes;
  }

  get currentInfo(): ClusterInfo {
    return {
      target: this.#backend.info,
      controlUrl: this.controlUrl,
      schemaRegistryUrl: this.schemaRegistryUrl,
      dataDir: this.#host.dataDir,
      profile: this.#backend.profile,
      security: this.security?.info ?? {
        protocol: "PLAINTEXT",
        mechanism: null,
        users: [],
      },
      ...infoOf(this.nodes),
    };
  }

  /** The faults that are in force, and the scenarios. Unlike `status`, this sends no request to a node. */
  get activeFaults(): ActiveFaults {
    const states = stateFaultsOf(this.nodes, this.#securityOperations.aclFaults);
    const scenarios = this.#scenarios.listed;
    return { links: this.#links.all, faults: this.#faults.active, states, scenarios };
  }

  /** Every fault so far, oldest first. */
  get faultHistory(): readonly RecordedFault[] {
    return this.#timeline.writer.state.faults;
  }

  /** Starts the time limit of one operation. */
  deadline({ timeoutMs }: WaitOptions): Deadline {
    // A scenario undoes its own faults.
    const isChanging = (): boolean => this.#mutationCount > 0 || this.target.isInUse;
    return clusterDeadline(() => this.#snapshot(), this.#host.signal, timeoutMs, isChanging);
  }

  /** Starts the time limit of an operation that starts nodes. A JVM can need longer than other waits get. */
  startDeadline({ timeoutMs = this.#backend.startTimeoutMs }: WaitOptions): Deadline {
    return this.deadline({ timeoutMs });
  }

  /** Creates the nodes and starts them. Rejects with ClusterError if their configuration is invalid. */
  async launch(spec: ClusterSpec): Promise<void> {
    const listeners: NodeListeners = {
      onAdd: (node) => {
        this.#nodes.push(node);
        this.#timeline.writer.append({ kind: "node-add", nodeId: node.id });
      },
      onChange: (node) => {
        this.wipes.onChange();
        this.#timeline.onChange(node);
        this.#history.onNodeState(node.id, node.state);
        this.#host.onChange();
      },
      onEnding: (node) => this.#history.onNodeEnding(node.id),
      newLedger: (node) => this.#timeline.add(node),
      onLine: this.#host.onLine,
      onSpawn: (node) => {
        this.#links.restore(node);
        this.#faults.restore(node);
        this.#requestFaults.onSpawn(node, this.#gate.restore(node));
      },
      onMessage: (node, message) => {
        this.#timeline.onMessage(node, message);
        if (message.kind === "fault-hit") this.#faults.recordHit(message.faultId, node);
        this.#gate.onMessage(node, message);
        this.#requestFaults.onMessage(node, message);
      },
    };
    await this.#backend.start(listeners);
    for (const id of Object.keys(spec.advertise ?? {})) brokerWithId(this.nodes, Number(id));
  }

  /** Waits for the nodes of a new cluster, creates its users and topics, and waits until it is healthy. */
  async bootstrap(spec: ClusterSpec, deadline: Deadline): Promise<void> {
    await this.#waitUntilServing(this.nodes, deadline);
    const { partitions } = await this.#snapshot();
    const admin = new Admin(() => this.#snapshotWhileUp(this.nodes), deadline);
    await checkStoredCluster(admin, partitions, spec);
    await Promise.all([
      admin.createInternalTopics(),
      this.#securityOperations.bootstrap(admin),
      ...Object.entries(spec.topics ?? {})
        .filter(([name]) => partitions.every(({ topic }) => topic !== name))
        .map(([name, options]) => admin.createTopic(name, options)),
    ]);
    await admin.until("a healthy cluster", (snapshot) => snapshot.checkStarted());
  }

  info(): Promise<ClusterInfo> {
    return Promise.resolve(this.currentInfo);
  }

  credentials(): Promise<OutputOf<"credentials">> {
    return Promise.resolve(this.security?.credentials ?? { ca: null, users: [] });
  }

  async clientConfig(input: InputOf<"clientConfig">): Promise<OutputOf<"clientConfig">> {
    return clientConfigOf(this.currentInfo, await this.credentials(), input);
  }

  async status(): Promise<ClusterStatus> {
    return this.#statusOf(await this.#snapshot());
  }

  async waitUntilHealthy(options: WaitOptions): Promise<ClusterStatus> {
    const deadline = this.deadline(options);
    const admin = new Admin(() => this.#snapshot(), deadline);
    const snapshot = await admin.until("a healthy cluster", (each) => each.checkHealthy() ?? each);
    await this.#restoreAfterWipes(deadline);
    return this.#statusOf(snapshot);
  }

  waitForIsr({ size, ...input }: InputOf<"waitForIsr">): Promise<PartitionStatus> {
    const goal = `an ISR of size ${size}`;
    return this.#waitForPartition(goal, input, (snapshot) => snapshot.findWithIsrSize(input, size));
  }

  async waitForLeaderChange(input: InputOf<"waitForLeaderChange">): Promise<PartitionStatus> {
    const from = brokerWithId(this.nodes, input.from);
    const goal = `the leader of ${input.topic}-${input.partition} to change`;
    return this.#waitForPartition(goal, input, (snapshot) => snapshot.findNotLedBy(input, from));
  }

  async findNode({ node, ...options }: InputOf<"findNode">): Promise<NodeInfo> {
    return (await this.#find(node, this.deadline(options))).info;
  }

  async logs({ node }: InputOf<"logs">): Promise<OutputOf<"logs">> {
    return { text: await (await this.#find(node, this.deadline({}))).log.read() };
  }

  async requests(filter: RequestFilter): Promise<OutputOf<"requests">> {
    checkApi(filter);
    if (filter.fault !== undefined) await this.#faults.get(filter.fault);
    const requests = await this.#requestFaults.read(filter, receiversOf(this.nodes, filter));
    // A topic that has been deleted is still a valid filter if the log has requests for it.
    if (requests.length === 0) await this.#checkTopic(filter);
    return { requests };
  }

  readTopic(input: InputOf<"readTopic">): Promise<OutputOf<"readTopic">> {
    return readTopic(new Admin(() => this.#snapshot(), this.deadline(input)), input);
  }

  readIds(input: InputOf<"readIds">): Promise<OutputOf<"readIds">> {
    return readIds(new Admin(() => this.#snapshot(), this.deadline(input)), input);
  }

  readGroups({ topic }: InputOf<"readGroups">): Promise<OutputOf<"readGroups">> {
    return readGroups(new Admin(() => this.#snapshot(), this.deadline({})), this.nodes, topic);
  }

  async diagnoseWrites(input: InputOf<"diagnoseWrites">): Promise<OutputOf<"diagnoseWrites">> {
    const { topic, durationMs } = input;
    const sinceMs = Date.now() - durationMs;
    const requests = await this.#requestFaults.read({ api: "Produce", topic }, this.nodes);
    const evidence = { snapshot: await this.#snapshot(), faults: this.faultHistory, requests };
    return diagnoseWrites(topic, sinceMs, evidence);
  }

  /** With `endsRun`, it reads the run's events too, and saves the timeline. */
  async audit(
    { timeoutMs, ...options }: InputOf<"audit">,
    {
      endsRun = false,
      presumedMissing,
    }: { endsRun?: boolean; presumedMissing?: readonly number[] } = {},
  ): Promise<OutputOf<"audit">> {
    const deadline = this.deadline({ timeoutMs });
    const quorumProblems = (await this.#snapshot()).quorumProblems();
    await this.#backend.refreshLedger?.();
    const job = {
      target: this.currentInfo.target,
      timeline: { ...(await this.#timeline.range()), omitsRun: !endsRun && !presumedMissing },
      timeoutMs: deadline.remainingMs,
      quorumProblems,
      request: { ...options, presumedMissing },
      evidence: endsRun ? this.#host.evidence : undefined,
    };
    const report = await this.#auditor.run(job, {
      dataDir: this.#host.dataDir,
      brokers: () =>
        this.nodes.map(({ id, endpoint, state }) => ({
          nodeId: id,
          isPoweredOff: state === "powered-off",
          ...endpoint,
        })),
      findObstacles: (ids) => findObstacles(() => this.#snapshot(), deadline, ids),
    });
    if (endsRun) this.#timeline.writer.append({ kind: "timeline-end" });
    return report;
  }

  faults(): Promise<OutputOf<"faults">> {
    return Promise.resolve({ faults: this.#faults.active });
  }

  fault({ id }: InputOf<"fault">): Promise<FaultInfo> {
    return this.#faults.get(id);
  }

  async waitForHit({ id, count = 1, ...options }: InputOf<"waitForHit">): Promise<FaultInfo> {
    return this.#faults.waitForHit(id, count, this.deadline(options));
  }

  kill({ nodes }: InputOf<"kill">): Promise<AffectedNodes> {
    return this.#forEach("kill", nodes, (node) => node.kill());
  }

  async powerOff({ nodes: selectors }: InputOf<"powerOff">): Promise<AffectedNodes> {
    this.#capabilities.checkFault("power-off");
    return this.#mutate(selectors, async (selection) => {
      const nodes = selection.many(selectors).map(asHoldfastNode);
      this.#capabilities.checkPowerLoss(nodes);
      await Promise.all(nodes.map((node) => node.powerOff()));
      return infoOf(nodes);
    });
  }

  async pause({ nodes: selectors }: InputOf<"pause">): Promise<AffectedNodes> {
    this.#capabilities.checkFault("pause");
    return this.#mutate(selectors, (selection) => {
      const nodes = withProcesses("pause", selection, selectors);
      for (const node of nodes) node.pause();
      return infoOf(nodes);
    });
  }

  async resume({ nodes: selectors }: InputOf<"resume">): Promise<AffectedNodes> {
    this.#capabilities.checkFault("resume");
    return this.#mutate(selectors, async (selection) => {
      const nodes = withProcesses("resume", selection, selectors);
      await Promise.all(nodes.map((node) => node.resume()));
      return infoOf(nodes);
    });
  }

  stop({ nodes }: InputOf<"stop">): Promise<AffectedNodes> {
    return this.#forEach("stop", nodes, (node) => node.stop());
  }

  async start({ nodes: selectors, ...options }: InputOf<"start">): Promise<AffectedNodes> {
    this.#capabilities.checkFault("start");
    return this.#launch(selectors, options, async (selection) => {
      // A node that was just killed from outside still looks as if it were running. A call finds out.
      await Promise.all(selection.many(selectors).map((node) => node.view()));
      const isChange = options.config !== undefined;
      const nodes = selection.many(selectors, (node) =>
        isChange ? !node.hasProcess : node.state !== "paused",
      );
      for (const node of nodes.filter(({ hasProcess }) => hasProcess)) {
        if (node.state === "paused") throw invalidState("start", node, "Resume it instead.");
        if (isChange) throw invalidState("start", node, "Restart it to change its config.");
      }
      return { nodes, toSpawn: nodes.filter(({ hasProcess }) => !hasProcess) };
    });
  }

  async restart({ nodes: selectors, ...options }: InputOf<"restart">): Promise<AffectedNodes> {
    this.#capabilities.checkFault("restart");
    return this.#launch(selectors, options, (selection) => {
      const nodes = selection.many(selectors);
      return { nodes, toSpawn: nodes };
    });
  }

  wipeDisk({ nodes }: InputOf<"wipeDisk">): Promise<AffectedNodes> {
    return this.#forEach("wipe-disk", nodes, async (node) => {
      await node.kill();
      await node.wipe();
      this.#securityOperations.onWipe();
      this.#record("wipe-disk", { nodes: [node.id] }, [node]);
      const createdBeforeMs = this.wipes.onWipe(node, this.#timeline.nowMs());
      if (createdBeforeMs === null) return;
      this.#timeline.writer.append({ kind: "topics-lost", createdBeforeMs });
      this.#lacksInternalTopics = true;
    });
  }

  skewClock({ nodes, ms }: InputOf<"skewClock">): Promise<AffectedNodes> {
    return this.#forEach("skew-clock", nodes, (node) => {
      this.#history.onClockSkew(node.id, ms);
      return asHoldfastNode(node).skewClock(ms);
    });
  }

  /** A broker registers its addresses when it starts, so each one whose address changes is restarted. */
  async advertise({ addresses }: InputOf<"advertise">): Promise<AffectedNodes> {
    const changes = Object.entries(addresses).map(([id, advertisedAddress]) => ({
      node: brokerWithId(this.nodes, Number(id)),
      advertisedAddress,
    }));
    const restarted = await this.#mutate([], async () => {
      for (const { node, advertisedAddress } of changes) node.validate({ advertisedAddress });
      const outdated = changes
        .filter(({ node, advertisedAddress }) => node.info.advertisedAddress !== advertisedAddress)
        .flatMap(({ node }) => (node.hasProcess ? node : []));
      for (const { node, advertisedAddress } of changes) node.configure({ advertisedAddress });
      if (this.security !== null)
        await Promise.all(changes.map(({ node }) => asHoldfastNode(node).renewCertificate()));
      await this.#respawn(outdated);
      return outdated;
    });
    await this.#waitUntilServing(restarted, this.startDeadline({}));
    return infoOf(changes.map(({ node }) => node));
  }

  async changeAddress({ node, ...options }: InputOf<"changeAddress">): Promise<AffectedNodes> {
    this.#capabilities.checkFault("change-address");
    return this.#launch([node], options, async (selection) => {
      const broker = brokerWithId(this.nodes, selection.one(node).id);
      await broker.changePort(this.#host.reservePort);
      this.#record("change-address", { node: broker.id }, [broker]);
      return { nodes: [broker], toSpawn: [broker] };
    });
  }

  addPartitions(input: InputOf<"addPartitions">): Promise<OutputOf<"addPartitions">> {
    return this.#injectByAdmin("add-partitions", input, async (admin) => ({
      partitionCount: await topicChanges.addPartitions(admin, input.topic, input.count ?? 1),
    }));
  }

  async configureTopic(input: InputOf<"configureTopic">): Promise<OutputOf<"configureTopic">> {
    const change = { topic: input.topic, config: topicChanges.overridesOf(input.config) };
    const apply = (admin: Admin) => topicChanges.configureTopic(admin, change.topic, change.config);
    return { previous: await this.#injectByAdmin("configure-topic", input, apply, { change }) };
  }

  reassign(input: InputOf<"reassign">): Promise<OutputOf<"reassign">> {
    return this.#injectByAdmin("reassign", input, async (admin) => ({
      previous: await topicChanges.reassign(admin, input, input.replicas),
    }));
  }

  async electUnclean(input: InputOf<"electUnclean">): Promise<NodeInfo> {
    const elect = (admin: Admin) => topicChanges.electUnclean(admin, input);
    return (await this.#injectByAdmin("elect-unclean", input, elect)).info;
  }

  async expireProducers(input: InputOf<"expireProducers">): Promise<OutputOf<"expireProducers">> {
    this.#capabilities.checkFault("expire-producers");
    await this.#administer(input, (admin) =>
      topicChanges.expireProducers(admin, input, this.nodes),
    );
    this.#record("expire-producers", input);
    return {};
  }

  async expireTransactionalId(
    input: InputOf<"expireTransactionalId">,
  ): Promise<OutputOf<"expireTransactionalId">> {
    this.#capabilities.checkFault("expire-transactional-id");
    await this.#administer(input, (admin) => expireTransactionalId(admin, input.transactionalId));
    this.#record("expire-transactional-id", input);
    return {};
  }

  async createTopic(input: InputOf<"createTopic">): Promise<OutputOf<"createTopic">> {
    await this.#administer(input, (admin) => admin.createTopic(input.topic, input));
    return {};
  }

  async moveLeader({ to, ...input }: InputOf<"moveLeader">): Promise<NodeInfo> {
    const move = (admin: Admin, node?: SupervisedNode) => admin.moveLeader(input, node);
    return (await this.#injectByAdmin("move-leader", input, move, { to })).info;
  }

  async moveCoordinator({ to, ...input }: InputOf<"moveCoordinator">): Promise<NodeInfo> {
    const key = coordinatorKeyOf("moveCoordinator", input);
    const move = (admin: Admin, node?: SupervisedNode) => admin.moveCoordinator(key, node);
    return (await this.#injectByAdmin("move-coordinator", input, move, { to })).info;
  }

  async rebalance(input: InputOf<"rebalance">): Promise<OutputOf<"rebalance">> {
    await this.#injectByAdmin("rebalance", input, (admin) => rebalanceGroup(admin, input.group));
    return {};
  }

  async expireSessions({
    nodes = ["all"],
    user,
  }: InputOf<"expireSessions">): Promise<OutputOf<"expireSessions">> {
    this.#capabilities.checkFault("expire-sessions");
    return this.#mutate(nodes, async (selection) => {
      const brokers = brokersIn(this.nodes, selection, nodes);
      if (!this.target.isInUse) withProcesses("expire the sessions of", selection, nodes);
      return { count: await this.#securityOperations.expireSessions(brokers, user) };
    });
  }

  rotateCertificate({
    nodes = ["all"],
    to = "valid",
  }: InputOf<"rotateCertificate">): Promise<AffectedNodes> {
    return this.#mutate(nodes, async (selection) => {
      const brokers = brokersIn(this.nodes, selection, nodes);
      await this.#securityOperations.rotateCertificate(brokers, to);
      return infoOf(brokers);
    });
  }

  async grantAcl(acl: InputOf<"grantAcl">): Promise<OutputOf<"grantAcl">> {
    await this.#administer(acl, (admin) => this.#securityOperations.grantAcl(admin, acl));
    return {};
  }

  async revokeAcl(acl: InputOf<"revokeAcl">): Promise<OutputOf<"revokeAcl">> {
    await this.#administer(acl, (admin) => this.#securityOperations.revokeAcl(admin, acl));
    return {};
  }

  async partitionNetwork(
    input: InputOf<"partitionNetwork">,
  ): Promise<OutputOf<"partitionNetwork">> {
    this.#capabilities.checkFault("partition-network");
    return this.#mutate(input.groups.flat(), (selection) => {
      const groups = input.groups.map((group) => selection.many(group));
      this.#links.partition(groups, { isOneWay: input.oneWay === true });
      const fault = { ...input, groups: groups.map((group) => group.map(({ id }) => id)) };
      return this.#publishLinks("partition-network", fault, groups.flat());
    });
  }

  async isolate({ node }: InputOf<"isolate">): Promise<OutputOf<"isolate">> {
    this.#capabilities.checkFault("isolate");
    return this.#mutate([node], (selection) => {
      const isolated = selection.many([node]);
      this.#links.update(isolated, this.nodes, { isBlocked: true });
      this.#links.update(this.nodes, isolated, { isBlocked: true });
      return this.#publishLinks("isolate", { node: idsOf(isolated) }, isolated);
    });
  }

  async degrade({ from, to, latencyMs }: InputOf<"degrade">): Promise<OutputOf<"degrade">> {
    this.#capabilities.checkFault("degrade");
    return this.#mutate([from, to], (selection) => {
      const senders = selection.many([from]);
      const receivers = selection.many([to]);
      this.#links.degrade(senders, receivers, latencyMs);
      const fault = { from: idsOf(senders), to: idsOf(receivers), latencyMs };
      return this.#publishLinks("degrade", fault, [...new Set([...senders, ...receivers])]);
    });
  }

  heal(): Promise<OutputOf<"heal">> {
    return this.#mutate([], () => {
      this.#links.clear();
      this.#history.onHeal();
      return this.#links.publish();
    });
  }

  injectRequestFault(rule: RequestFaultRule): Promise<FaultInfo> {
    return this.#mutate([], async () => {
      const nodes = receiversOf(this.nodes, rule);
      this.#capabilities.checkRule(rule, nodes);
      await this.#checkTopic(rule);
      return this.#requestFaults.inject(rule, nodes);
    });
  }

  async injectDiskFault({ node, ...rule }: InputOf<"injectDiskFault">): Promise<FaultInfo> {
    this.#capabilities.checkFault("disk-fault");
    return this.#mutate([node], (selection) =>
      this.#faults.add((id) => diskFault(id, asHoldfastNode(selection.one(node)), rule)),
    );
  }

  removeFault({ id }: InputOf<"removeFault">): Promise<FaultInfo> {
    return this.#mutate([], () => this.#faults.remove(id));
  }

  async scenario(input: InputOf<"scenario">): Promise<OutputOf<"scenario">> {
    return this.#scenarios.resultOf(await this.#scenarios.start(this.target, input));
  }

  async startScenario(input: InputOf<"startScenario">): Promise<OutputOf<"startScenario">> {
    return { id: await this.#scenarios.start(this.target, input) };
  }

  waitForScenario({ id }: InputOf<"waitForScenario">): Promise<OutputOf<"waitForScenario">> {
    return this.#scenarios.resultOf(id);
  }

  async cancelScenarios(): Promise<OutputOf<"cancelScenarios">> {
    await this.target.cancel();
    return {};
  }

  async close(): Promise<OutputOf<"close">> {
    await this.#host.close();
    return {};
  }

  /**
   * Runs `apply` after all earlier mutations, with the nodes that the selectors name at that time.
   * While a selector waits for an election, later mutations go first: one of them may end the wait.
   */
  #mutate<T>(
    selectors: readonly NodeSelector[],
    apply: (selection: Selection) => T | Promise<T>,
    deadline = this.deadline({}),
  ): Promise<T> {
    const attempt = async (): Promise<T | Pending> => {
      const selection = await this.#select(selectors);
      this.#host.signal.throwIfAborted();
      return selection instanceof Pending ? selection : apply(selection);
    };
    return deadline.until<T>(selectors.join(", "), () => {
      this.#mutationCount += 1;
      return this.#mutations.run("cluster", attempt).finally(() => (this.#mutationCount -= 1));
    });
  }

  /** A mutation that does the same to each selected node, concurrently. */
  async #forEach(
    kind: ClusterFaultKind,
    selectors: readonly NodeSelector[],
    action: (node: SupervisedNode) => Promise<void>,
  ): Promise<AffectedNodes> {
    this.#capabilities.checkFault(kind);
    return this.#mutate(selectors, async (selection) => {
      // A scenario's faults overlap, so it may name a node that is already down.
      const needsProcess = (kind === "kill" || kind === "stop") && !this.target.isInUse;
      if (needsProcess) withProcesses(kind, selection, selectors);
      const nodes = selection.many(selectors);
      await Promise.all(nodes.map(action));
      return infoOf(nodes);
    });
  }

  /** A mutation that spawns processes, then lets later mutations run while it waits for the nodes to serve. */
  async #launch(
    selectors: readonly NodeSelector[],
    { config = {}, wait = true, ...options }: StartOptions,
    plan: (selection: Selection) => Launch | Promise<Launch>,
  ): Promise<AffectedNodes> {
    const deadline = this.startDeadline(options);
    const spawn = async (selection: Selection): Promise<NodeList> => {
      const { nodes, toSpawn } = await plan(selection);
      for (const node of toSpawn) node.validate({ config });
      for (const node of toSpawn) node.configure({ config });
      await this.#respawn(toSpawn);
      return nodes;
    };
    const nodes = await this.#mutate(selectors, spawn, deadline);
    if (wait) await this.#waitUntilServing(nodes, deadline);
    if (wait && nodes.some(({ isBroker }) => isBroker)) await this.#restoreAfterWipes(deadline);
    return infoOf(nodes);
  }

  /** Creates again what `bootstrap` has created and wipes have removed, apart from the user's topics. */
  async #restoreAfterWipes(deadline: Deadline): Promise<void> {
    const admin = new Admin(() => this.#snapshot(), deadline);
    await this.#securityOperations.restore(admin);
    // Their replication factor may need every broker.
    if (!this.#lacksInternalTopics || !this.nodes.every(isLive)) return;
    await admin.createInternalTopics();
    this.#lacksInternalTopics = false;
  }

  async #respawn(nodes: readonly SupervisedNode[]): Promise<void> {
    await Promise.all(nodes.map((node) => node.stop()));
    await Promise.all(nodes.map((node) => node.killFrozenProcess()));
    this.#host.signal.throwIfAborted();
    for (const node of nodes) node.spawn();
  }

  /** Injects a fault with Kafka requests, and records it if a broker accepts it. */
  async #injectByAdmin<Kind extends ClusterFaultKind, T>(
    kind: Kind,
    input: Injected<Kind> & WaitOptions,
    apply: (admin: Admin, to: SupervisedNode | undefined) => Promise<T>,
    { to, ...details }: Pick<RecordedFault, "change"> & { to?: NodeSelector | undefined } = {},
  ): Promise<T> {
    this.#capabilities.checkFault(kind);
    const prepareRecord = () => this.#history.prepare(kind, sentenceOf(kind, input), details);
    return this.#administer({ timeoutMs: input.timeoutMs, to }, apply, prepareRecord);
  }

  /** Records a fault without duration. */
  #record<Kind extends ClusterFaultKind>(
    kind: Kind,
    fault: Injected<Kind>,
    nodes?: NodeList,
  ): void {
    this.#history.add(kind, sentenceOf(kind, fault), nodes);
  }

  /** Records a fault that has changed the links, and puts them into force. */
  #publishLinks<Kind extends ClusterFaultKind>(
    kind: Kind,
    fault: Injected<Kind>,
    nodes: NodeList,
  ): Promise<OutputOf<"heal">> {
    this.#history.onLinkFault(kind, sentenceOf(kind, fault), nodes);
    return this.#links.publish();
  }

  /** A mutation that sends Kafka requests. It keeps its place in the order unless it has to wait. */
  async #administer<T>(
    { to, ...options }: WaitOptions & { readonly to?: NodeSelector | undefined },
    operation: (admin: Admin, to: SupervisedNode | undefined) => Promise<T>,
    prepareRecord?: () => () => void,
  ): Promise<T> {
    const deadline = this.deadline(options);
    const begin = async (selection: Selection) => {
      const admin = new Admin(() => this.#snapshot(), deadline, prepareRecord?.());
      const result = operation(admin, to === undefined ? undefined : selection.one(to));
      await within(ADMIN_HOLD_MS, result.catch(ignore));
      return { result };
    };
    return (await this.#mutate(to === undefined ? [] : [to], begin, deadline)).result;
  }

  async #waitForPartition(
    goal: string,
    options: WaitOptions,
    find: (snapshot: Snapshot) => PartitionView | Pending,
  ): Promise<PartitionStatus> {
    const view = await this.deadline(options).until(goal, async () => find(await this.#snapshot()));
    const [status] = await partitionStatusesOf([view], this.nodes);
    return must(status, "each partition has a status");
  }

  async #waitUntilServing(nodes: NodeList, deadline: Deadline): Promise<void> {
    await deadline.until(`node ${idsOf(nodes)} to start`, async () => {
      const snapshot = await this.#snapshotWhileUp(nodes);
      return nodes.map((node) => snapshot.checkServing(node)).find((pending) => pending !== null);
    });
  }

  /** Takes a snapshot during a start. Rejects with the reason of the first of `nodes` that has exited. */
  async #snapshotWhileUp(nodes: NodeList): Promise<Snapshot> {
    const snapshot = await this.#snapshot();
    const exited = nodes.find(({ hasProcess }) => !hasProcess);
    if (exited !== undefined) throw exited.startError();
    return snapshot;
  }

  async #snapshot(): Promise<Snapshot> {
    const snapshot = await Snapshot.take(this.nodes, this.#links.all, { loss: this.wipes.loss });
    this.#host.signal.throwIfAborted();
    return snapshot;
  }

  async #statusOf(snapshot: Snapshot): Promise<ClusterStatus> {
    return {
      profile: this.#backend.profile,
      ...infoOf(this.nodes),
      controller: snapshot.controller?.id ?? null,
      links: this.#links.all,
      faults: this.#faults.active,
      problems: snapshot.problems(),
      partitions: await partitionStatusesOf(snapshot.partitions, this.nodes),
    };
  }

  #select(selectors: readonly NodeSelector[]): Promise<Selection | Pending> {
    return Selection.resolve(selectors, this.nodes, () => this.#snapshot());
  }

  async #find(selector: NodeSelector, deadline: Deadline): Promise<SupervisedNode> {
    const selection = await deadline.until(String(selector), () => this.#select([selector]));
    return selection.one(selector);
  }

  /** Rejects with NOT_FOUND if the topic or partition does not exist, unless the API creates topics. */
  async #checkTopic({ api, topic, partition = 0 }: RequestMatch): Promise<void> {
    if (topic === undefined || api === "CreateTopics" || api === "Metadata") return;
    (await this.#snapshot()).findPartition({ topic, partition });
  }
}
