import { ignore } from "../../../base/ignore.ts";
import { KeyedMutex } from "../../../base/keyed-mutex.ts";
import type { RecordedFault } from "../../../timeline/source.ts";
import type { NodeSelector } from "../../../faults/model/faults.ts";
import { type ClusterFaultKind, type Injected, sentenceOf } from "../../../faults/table.ts";
import type { ActiveFaults } from "../../control/api/active-faults.ts";
import type { InputOf, OperationName, Operations, OutputOf } from "../../control/api/operations.ts";
import type {
  ClusterInfo,
  ClusterSpec,
  RequestMatch,
  WaitOptions,
} from "../../control/api/types.ts";
import { Admin } from "./admin/admin.ts";
import { Auditor } from "./evidence/audit-process.ts";
import type { Backend } from "../nodes/backend.ts";
import { CALLER, type Caller, isUserCall } from "./state/caller.ts";
import { Capabilities } from "./faults/capabilities.ts";
import { FaultHistory } from "./faults/fault-history.ts";
import { FaultRegistry } from "./faults/fault-registry.ts";
import { Links } from "./faults/links.ts";
import type { NodeListeners, SupervisedNode } from "../nodes/node.ts";
import { RequestInterception } from "./faults/request-interception.ts";
import { RequestGate } from "../../wire/request-gate.ts";
import { SecurityOperations } from "./faults/security.ts";
import { brokerWithId, infoOf, receiversOf, Selection } from "./state/selectors.ts";
import { clusterDeadline, Snapshot } from "./state/snapshot.ts";
import { stateFaultsOf } from "./faults/state-faults.ts";
import { StartedScenarios } from "./scenarios/started-scenarios.ts";
import { type Deadline, Pending, within } from "../../../client/wait.ts";
import { ClusterTarget } from "./scenarios/target.ts";
import { ClusterTimeline, type TimelineHost } from "./evidence/timeline.ts";
import { WipedDisks } from "./state/wiped-disks.ts";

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

export type NodeList = readonly SupervisedNode[];

/** The functions that implement the control operations, by name. */
export type Handlers = {
  readonly [Name in OperationName]: (
    supervisor: Supervisor,
    input: InputOf<Name>,
  ) => Promise<OutputOf<Name>>;
};

/** The state of one cluster, which its operations share, and the order of their mutations. */
export class Supervisor {
  readonly operations: Operations;
  readonly security: Backend["security"];
  readonly target: ClusterTarget;
  /** The URLs of the control API and the schema registry. Each is empty until its server has started. */
  controlUrl = "";
  schemaRegistryUrl = "";
  readonly host: SupervisorHost;
  readonly backend: Backend;
  readonly capabilities: Capabilities;
  /** The list grows when the backend adds a node. */
  readonly #nodes: SupervisedNode[] = [];
  readonly links = new Links(this.#nodes);
  readonly timeline: ClusterTimeline;
  readonly auditor: Auditor;
  readonly history = new FaultHistory({
    append: (fact) => this.timeline.writer.append(fact),
    nowMs: () => this.timeline.nowMs(),
    scenario: () => (isUserCall() ? null : this.target.scenario),
  });
  readonly faults = new FaultRegistry(this.history, () => this.timeline.nowMs());
  readonly requestFaults: RequestInterception;
  readonly securityOperations: SecurityOperations;
  readonly #gate = new RequestGate(this.#nodes);
  readonly scenarios = new StartedScenarios();
  readonly #mutations = new KeyedMutex();
  readonly wipes: WipedDisks;
  /** The mutations that are queued or in progress. */
  #mutationCount = 0;

  constructor(host: SupervisorHost, backend: Backend, spec: ClusterSpec, handlers: Handlers) {
    const operationsOf = (caller: Caller): Operations => {
      const bound = Object.entries(handlers).map(([name, handler]) => [
        name,
        (input: never) => CALLER.run(caller, () => handler(this, input)),
      ]);
      // `Handlers` has the same keys, inputs and outputs.
      return Object.fromEntries(bound) as Operations;
    };
    this.operations = operationsOf({ isUser: true });
    this.host = host;
    this.backend = backend;
    this.capabilities = new Capabilities(backend.info, this.#nodes);
    this.wipes = new WipedDisks(this.#nodes, {
      votesWithEmptyDisk: backend.info.kind === "kafka",
    });
    this.security = backend.security;
    this.securityOperations = new SecurityOperations(backend.security, this.history);
    this.timeline = new ClusterTimeline(host, backend, spec.ledger);
    this.auditor = new Auditor(host.signal);
    this.requestFaults = new RequestInterception({ registry: this.faults, dataDir: host.dataDir });
    this.target = new ClusterTarget(
      {
        operationsOf,
        state: this,
        capabilities: () => this.capabilities.all,
        gate: this.#gate,
        history: this.history,
        reserveFault: (rule) => {
          this.capabilities.checkRule(rule, receiversOf(this.nodes, rule));
          return this.requestFaults.reserve(rule);
        },
        readRequestLog: () => this.requestFaults.entries(this.nodes),
        takeSnapshot: () => this.snapshot(),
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
      target: this.backend.info,
      controlUrl: this.controlUrl,
      schemaRegistryUrl: this.schemaRegistryUrl,
      dataDir: this.host.dataDir,
      profile: this.backend.profile,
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
    const states = stateFaultsOf(this.nodes, this.securityOperations.aclFaults);
    const scenarios = this.scenarios.listed;
    return { links: this.links.all, faults: this.faults.active, states, scenarios };
  }

  /** Every fault so far, oldest first. */
  get faultHistory(): readonly RecordedFault[] {
    return this.timeline.writer.state.faults;
  }

  /** Starts the time limit of one operation. */
  deadline({ timeoutMs }: WaitOptions): Deadline {
    // A scenario undoes its own faults.
    const isChanging = (): boolean => this.#mutationCount > 0 || this.target.isInUse;
    return clusterDeadline(() => this.snapshot(), this.host.signal, timeoutMs, isChanging);
  }

  /** Starts the time limit of an operation that starts nodes. A JVM can need longer than other waits get. */
  startDeadline({ timeoutMs = this.backend.startTimeoutMs }: WaitOptions): Deadline {
    return this.deadline({ timeoutMs });
  }

  /** Creates the nodes and starts them. Rejects with ClusterError if their configuration is invalid. */
  async launch(spec: ClusterSpec): Promise<void> {
    const listeners: NodeListeners = {
      onAdd: (node) => {
        this.#nodes.push(node);
        this.timeline.writer.append({ kind: "node-add", nodeId: node.id });
      },
      onChange: (node) => {
        this.wipes.onChange();
        this.timeline.onChange(node);
        const caller = CALLER.getStore() ?? { isUser: node.isDownByUser };
        if (node.state === "paused") node.isHaltedByUser = caller.isUser;
        CALLER.run(caller, () => this.history.onNodeState(node.id, node.state));
        this.host.onChange();
      },
      onEnding: (node) => {
        node.isHaltedByUser = CALLER.getStore()?.isUser ?? node.isHaltedByUser;
        this.history.onNodeEnding(node.id);
      },
      newLedger: (node) => this.timeline.add(node),
      onLine: this.host.onLine,
      onSpawn: (node) => {
        this.links.restore(node);
        this.faults.restore(node);
        this.requestFaults.onSpawn(node, this.#gate.restore(node));
      },
      onMessage: (node, message) => {
        this.timeline.onMessage(node, message);
        if (message.kind === "fault-hit") this.faults.recordHit(message.faultId, node);
        this.#gate.onMessage(node, message);
        this.requestFaults.onMessage(node, message);
      },
    };
    await this.backend.start(listeners);
    for (const id of Object.keys(spec.advertise ?? {})) brokerWithId(this.nodes, Number(id));
  }

  /**
   * Runs `apply` after all earlier mutations, with the nodes that the selectors name at that time.
   * While a selector waits for an election, later mutations go first: one of them may end the wait.
   */
  mutate<T>(
    selectors: readonly NodeSelector[],
    apply: (selection: Selection) => T | Promise<T>,
    deadline = this.deadline({}),
  ): Promise<T> {
    const attempt = async (): Promise<T | Pending> => {
      const selection = await this.select(selectors);
      this.host.signal.throwIfAborted();
      return selection instanceof Pending ? selection : apply(selection);
    };
    return deadline.until<T>(selectors.join(", "), () => {
      this.#mutationCount += 1;
      return this.#mutations.run("cluster", attempt).finally(() => (this.#mutationCount -= 1));
    });
  }

  /** Records a fault without duration. */
  record<Kind extends ClusterFaultKind>(kind: Kind, fault: Injected<Kind>, nodes?: NodeList): void {
    this.history.add(kind, sentenceOf(kind, fault), nodes);
  }

  /** A mutation that sends Kafka requests. It keeps its place in the order unless it has to wait. */
  async administer<T>(
    { to, ...options }: WaitOptions & { readonly to?: NodeSelector | undefined },
    operation: (admin: Admin, to: SupervisedNode | undefined) => Promise<T>,
    prepareRecord?: () => () => void,
  ): Promise<T> {
    const deadline = this.deadline(options);
    const begin = async (selection: Selection) => {
      const admin = this.admin(deadline, prepareRecord?.());
      const result = operation(admin, to === undefined ? undefined : selection.one(to));
      await within(ADMIN_HOLD_MS, result.catch(ignore));
      return { result };
    };
    return (await this.mutate(to === undefined ? [] : [to], begin, deadline)).result;
  }

  admin(deadline: Deadline, onAccepted?: () => void): Admin {
    return new Admin(() => this.snapshot(), deadline, onAccepted);
  }

  async snapshot(): Promise<Snapshot> {
    const snapshot = await Snapshot.take(this.nodes, this.links.all, { loss: this.wipes.loss });
    this.host.signal.throwIfAborted();
    return snapshot;
  }

  select(selectors: readonly NodeSelector[]): Promise<Selection | Pending> {
    return Selection.resolve(selectors, this.nodes, () => this.snapshot());
  }

  /** Rejects with NOT_FOUND if the topic or partition does not exist, unless the API creates topics. */
  async checkTopic({ api, topic, partition = 0 }: RequestMatch): Promise<void> {
    if (topic === undefined || api === "CreateTopics" || api === "Metadata") return;
    (await this.snapshot()).findPartition({ topic, partition });
  }
}
