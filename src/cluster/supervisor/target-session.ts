import { delay, SystemClock } from "../../base/clock.ts";
import { randomBelow, SeededRandom } from "../../base/random.ts";
import type { RequestAction } from "../../intercept/faults/action-types.ts";
import type { DiskFaultRule } from "../../scenarios/disk-faults.ts";
import type { PartitionView } from "../../server/process/parent.ts";
import { ClusterError } from "../../client/errors.ts";
import type { Operations } from "../api/operations.ts";
import type { ScenarioAim } from "../../scenarios/types.ts";
import type { FaultHistory } from "./fault-history.ts";
import type { HeldRequest, RequestGate } from "./request-gate.ts";
import { nameOf, Snapshot } from "./snapshot.ts";
import { Deadline, DEFAULT_TIMEOUT_MS, Pending, within } from "../../client/wait.ts";

/** The time limit for nodes to start and catch up. It is generous, because a timeout ends a whole run. */
export const RECOVERY = { timeoutMs: 120_000 };
/** How long a failover may take beyond the broker's session: a controller election may come first. */
const FAILOVER_MARGIN_MS = 10_000;
/** How long a partition must stay offline to show that no other replica will be elected. */
const OFFLINE_MS = 2_000;
/** How long a request may take on a busy machine. */
const SERVED_TIMEOUT_MS = 15_000;

const clock = new SystemClock();

/** A held request, and the partition on which it acts. The node that holds it is the leader. */
export interface Target {
  readonly request: HeldRequest;
  /** For a request to a coordinator, this is a partition of the internal topic. */
  readonly partition: PartitionView;
  readonly leader: number;
  /** The partition as `TOPIC-PARTITION`. */
  readonly name: string;
}

export interface ScenarioDependencies {
  readonly cluster: Operations;
  readonly gate: RequestGate;
  readonly history: FaultHistory;
  readonly takeSnapshot: () => Promise<Snapshot>;
  /** Aborts when the cluster closes. */
  readonly signal: AbortSignal;
}

/** One run of a scenario: the steps that scenarios are made of, and the cleanup after them. */
export class ScenarioRun {
  readonly cluster: Operations;
  /** The steps that have run so far, as sentences. */
  readonly steps: string[] = [];
  readonly #dependencies: ScenarioDependencies;
  readonly #aim: ScenarioAim;
  readonly #cancelled: AbortSignal;
  readonly #random: SeededRandom;
  readonly #faultIds: number[] = [];

  /** After `cancelled` has aborted, the scenario waits for no further request. */
  constructor(dependencies: ScenarioDependencies, aim: ScenarioAim, cancelled: AbortSignal) {
    this.cluster = dependencies.cluster;
    this.#dependencies = dependencies;
    this.#aim = aim;
    this.#cancelled = cancelled;
    this.#random = new SeededRandom(aim.seed ?? 1);
  }

  get isCancelled(): boolean {
    return this.#cancelled.aborted;
  }

  /** Returns an integer in [0, bound) that the seed determines. */
  choose(bound: number): number {
    return randomBelow(this.#random, bound);
  }

  /**
   * Waits for a request of one of the APIs that has reached the right leader or coordinator. That
   * request and all later ones of these APIs stay held. Resolves with null if none arrives in time.
   */
  async next(
    apis: readonly string[],
    timeoutMs = this.#aim.timeoutMs ?? DEFAULT_TIMEOUT_MS,
  ): Promise<Target | null> {
    const { gate, signal } = this.#dependencies;
    const timeout = new AbortController();
    const timer = clock.after(timeoutMs, () => timeout.abort());
    const ended = AbortSignal.any([timeout.signal, this.#cancelled, signal]);
    gate.hold(apis);
    try {
      for (let request; (request = await gate.oldest(ended)) !== null;) {
        const target = await this.#targetOf(request);
        if (target !== null) return target;
        gate.release(request);
      }
      signal.throwIfAborted();
      return null;
    } finally {
      timer.cancel();
    }
  }

  /** Lets one request proceed, while later ones stay held. */
  release({ request }: Target): void {
    this.#dependencies.gate.release(request);
  }

  /** Lets all requests proceed, and resolves after `durationMs`. */
  async allowTraffic(durationMs = 0): Promise<void> {
    this.#dependencies.gate.open();
    await delay(clock, durationMs);
  }

  /** Lets all requests proceed, and resolves when the target's has succeeded or failed. */
  async allowTrafficUntilServed({ request }: Target): Promise<void> {
    const { gate } = this.#dependencies;
    const served = gate.served(request);
    gate.open();
    await within(SERVED_TIMEOUT_MS, served);
  }

  /** Lets one request proceed with a fault, and resolves when the fault has been applied. */
  async failRequest(target: Target, action: RequestAction): Promise<void> {
    const { api, clientId, node } = target.request;
    const match = { api, clientId: clientId ?? undefined, node: node.id };
    const topic = api === "Produce" ? target.partition.topic : undefined;
    const { id } = await this.cluster.injectRequestFault({ ...match, topic, ...action, times: 1 });
    this.#faultIds.push(id);
    this.release(target);
    await unlessTimeout(this.cluster.waitForHit({ id }));
    await this.cluster.removeFault({ id });
  }

  /** Injects a fault into the leader's writes to the partition, and lets requests proceed until it strikes. */
  async failDisk({ leader, name }: Target, fault: DiskFaultRule["fault"]): Promise<void> {
    const rule = { fault, operation: "writev", path: `${name}/*.log`, sticky: true } as const;
    const { id } = await this.cluster.injectDiskFault({ node: leader, ...rule });
    this.#faultIds.push(id);
    await this.allowTraffic();
    await unlessTimeout(this.cluster.waitForHit({ id }));
  }

  /** Waits until the partition has another leader, or until it is clear that it will get none. */
  async waitForFailover({ request, partition, leader, name }: Target): Promise<void> {
    const { takeSnapshot, signal } = this.#dependencies;
    const leaderOtherThan = (timeoutMs: number, ...ids: readonly (number | null)[]) =>
      unlessTimeout(
        new Deadline(signal, timeoutMs).until("a failover", async () => {
          const { partitions } = await takeSnapshot();
          const now = partitions.find((view) => nameOf(view) === nameOf(partition))?.leader;
          return now === undefined || ids.includes(now) ? new Pending("It has not happened.") : now;
        }),
      );
    if (partition.replicas.length === 1) return;
    const sessionMs = request.node.config["broker.session.timeout.ms"];
    let successor = await leaderOtherThan(sessionMs + FAILOVER_MARGIN_MS, leader);
    // The partition is offline, but a replica that is still starting may yet be elected.
    if (successor === null) await unlessTimeout(this.#waitForStartingNodes());
    successor ??= await leaderOtherThan(OFFLINE_MS, leader, null);
    this.steps.push(
      typeof successor === "number"
        ? `Node ${successor} became the leader of ${name}.`
        : `No other node became the leader of ${name}.`,
    );
  }

  /** Adds the crash that the scenario's caller is about to cause to the audit's timeline. */
  recordApplicationCrash(): void {
    this.#dependencies.history.add("application-crash", "The application was killed");
  }

  async removeFaults(): Promise<void> {
    for (const id of this.#faultIds.splice(0)) await this.cluster.removeFault({ id });
  }

  /** Undoes all faults on nodes and on the network, and waits until the cluster is healthy. */
  async restoreCluster(): Promise<void> {
    await this.allowTraffic();
    await this.cluster.heal({});
    await this.cluster.start({ nodes: ["all"], ...RECOVERY });
    await this.cluster.waitUntilHealthy(RECOVERY);
  }

  #waitForStartingNodes(): Promise<null> {
    return new Deadline(this.#dependencies.signal).until("the nodes to start", async () => {
      const { nodes } = await this.cluster.info({});
      return nodes.some(({ state }) => state === "starting") ? new Pending("One has not.") : null;
    });
  }

  /** Returns null if the aim excludes the request, or if the node is going to reject it anyway. */
  async #targetOf(request: HeldRequest): Promise<Target | null> {
    const { topic, group } = this.#aim;
    const topics = request.topics.filter((each) => topic === undefined || each.topic === topic);
    const isForCoordinator = request.api !== "Produce" && request.api !== "Fetch";
    const isExcluded = isForCoordinator
      ? group !== undefined && !request.groups.includes(group)
      : topics.length === 0;
    if (isExcluded) return null;
    // The node's own view decides whether it rejects the request. A busy node may be slow to report it.
    const snapshot = await Snapshot.take([request.node], [], DEFAULT_TIMEOUT_MS);
    const named = isForCoordinator ? coordinatorTopicsOf(request, snapshot) : topics;
    const leader = request.node.id;
    const partition = snapshot.partitions.find(
      (view) =>
        view.leader === leader &&
        named.some((each) => each.topic === view.topic && each.partitions.includes(view.partition)),
    );
    if (partition === undefined) return null;
    return { request, partition, leader, name: `${partition.topic}-${partition.partition}` };
  }
}

/** Returns the partition of an internal topic whose leader must serve a request to a coordinator. */
function coordinatorTopicsOf(request: HeldRequest, snapshot: Snapshot): HeldRequest["topics"] {
  const [[group], [transactionalId = ""]] = [request.groups, request.transactionalIds];
  const id = snapshot.findCoordinatorPartition(
    group === undefined ? { transactionalId } : { group },
  );
  return id instanceof Pending ? [] : [{ topic: id.topic, partitions: [id.partition] }];
}

/** Settles like `waiting`, except that a timeout resolves with undefined. */
async function unlessTimeout<T>(waiting: Promise<T>): Promise<T | undefined> {
  try {
    return await waiting;
  } catch (error) {
    if (error instanceof ClusterError && error.code === "TIMEOUT") return undefined;
    throw error;
  }
}
