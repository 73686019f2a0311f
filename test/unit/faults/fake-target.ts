import { KeyedMutex } from "../../../src/base/keyed-mutex.ts";
import type { ApplicationControl } from "../../../src/faults/model/application.ts";
import { CAPABILITIES, type Capability } from "../../../src/faults/model/faults.ts";
import type {
  ClusterOverview,
  HeldRequest,
  PartitionReplicas,
  Target,
  TargetSession,
  TriggerApi,
} from "../../../src/faults/model/fault-target.ts";

/** A target that logs its calls. Its application sends the scripted requests, each to node 2 for orders-0. */
export class FakeTarget implements Target {
  readonly calls: string[] = [];
  available: readonly Capability[] = CAPABILITIES;
  absenceMs = 0;
  /** The time between two requests. A shorter wait gets none. */
  gapMs = 0;
  hasExited = false;
  /** The node that becomes the leader after a crash. */
  successor: number | null = 3;
  /** Whether the application sends a request to that node. */
  failsOver = true;
  /** The error with which every `inject` rejects. */
  injectError: Error | null = null;
  /** Resolves with the partitions that a new member of a group gets. */
  borrow = (_group: string): Promise<readonly string[]> => Promise.resolve(["orders-0"]);
  overview: ClusterOverview = {
    brokerIds: [1, 2, 3],
    topics: [
      {
        name: "orders",
        replicas: [[1, 2, 3]],
        minInsyncReplicas: 2,
        isCompacted: false,
        fsyncsEachWrite: true,
      },
    ],
    groups: ["billing"],
    coordinatorIds: [1],
    topicsReadWithoutGroup: [],
  };
  partitions: readonly PartitionReplicas[] = [
    { topic: "orders", partition: 0, leader: 3, isr: [1, 2, 3] },
  ];
  /** An application with the instance "worker#2", which owns the connection of every request. */
  readonly application: ApplicationControl = {
    instanceAt: (port) =>
      Promise.resolve({
        name: port === null ? "worker#1" : "worker#2",
        hasExited: () => this.hasExited,
        clientPorts: () => Promise.resolve([port ?? 0]),
        interrupt: (signal) => Promise.resolve(void this.calls.push(signal)),
        resume: () => Promise.resolve(this.calls.push("resume")).then(() => null),
      }),
  };
  readonly #requests: HeldRequest[];
  readonly #mutex = new KeyedMutex();
  #isCancelled = false;

  constructor(apis: readonly TriggerApi[], clientIds: readonly string[] = []) {
    const location = { topic: "orders", partition: 0, node: 2, leader: 2, replicas: [1, 2, 3] };
    const names = {
      clientPort: 40_000,
      groups: ["billing"],
      transactionalIds: [],
    };
    this.#requests = apis.map((api, id) => ({
      id,
      api,
      isAcksAll: true,
      clientId: clientIds[id] ?? "app",
      ...names,
      ...location,
    }));
  }

  capabilities(): Promise<readonly Capability[]> {
    return Promise.resolve(this.available);
  }

  open({ scenario, apis, overlaps }: Parameters<Target["open"]>[0]): Promise<TargetSession> {
    if (overlaps === true) {
      this.calls.push(`overlap for ${apis.join()}`);
      return Promise.resolve(this.#session(() => undefined));
    }
    return new Promise((onOpen) => {
      void this.#mutex.run("session", async () => {
        this.calls.push(`open ${scenario}`);
        await new Promise<void>((onClosed) => onOpen(this.#session(onClosed)));
      });
    });
  }

  expireClients(): Promise<readonly string[]> {
    return Promise.resolve([]);
  }

  cancel(): Promise<void> {
    this.#isCancelled = true;
    return this.#mutex.settled();
  }

  abort(): Promise<void> {
    return this.cancel();
  }

  #session(onClosed: () => void): TargetSession {
    const log = (call: string): Promise<void> => Promise.resolve(void this.calls.push(call));
    let hasDependencyFault = false;
    return {
      next: ({ apis, timeoutMs }) => {
        const index =
          this.#isCancelled || timeoutMs < this.gapMs
            ? -1
            : this.#requests.findIndex(({ api }) => apis.includes(api));
        return Promise.resolve(index === -1 ? null : this.#requests.splice(index, 1)[0]!);
      },
      release: (request) => log(`release ${request === "held" ? request : request.id}`),
      failRequest: ({ id }, { action }) => log(`${action} ${id}`),
      keepHeld: ({ id }) => log(`hold ${id}`),
      endHold: ({ id }, ending) => log(`${ending} held ${id}`),
      releaseAll: () => log("release all"),
      waitForRequest: ({ id }, event) => log(`wait for the ${event} of ${id}`).then(() => true),
      inject: (fault, options) => {
        if (this.injectError !== null) return Promise.reject(this.injectError);
        if (fault.kind === "move-leader" && fault.to !== undefined)
          for (const each of this.#requests)
            Object.assign(each, { node: fault.to, leader: fault.to });
        return log(JSON.stringify({ ...fault, ...options }));
      },
      revertConfigs: () => log("revert"),
      failRequestsFor: (durationMs, faults) =>
        log(`${JSON.stringify(faults)} for ${durationMs} ms`),
      beginRequestFaults: (faults) =>
        Promise.resolve(
          faults.map(
            (fault) =>
              this.calls.push(
                Object.values(fault)
                  .filter((each) => each !== undefined)
                  .join(" "),
              ) - 1,
          ),
        ),
      endRequestFaults: (ids) =>
        Promise.resolve(void this.calls.push(...ids.map((id) => `end of ${this.calls[id]}`))),
      partitions: () => Promise.resolve(this.partitions),
      moveLeaders: (leaders) => log(`move to ${leaders.map(({ leader }) => leader).join()}`),
      borrowPartitions: (group) => log(`borrow from ${group}`).then(() => this.borrow(group)),
      lagMetadata: (nodeIds) => log(`lag ${nodeIds.join()}`),
      waitForDiskFault: () => log("wait for the disk"),
      waitForFailover: () => log("wait for a failover").then(() => this.successor),
      waitUntilServed: (_request, _downMs, timeoutMs) =>
        log(`wait ${timeoutMs} ms for the client`).then(() => this.failsOver),
      waitForTopics: ({ topics }) =>
        log(`wait for ${topics.join()}`).then(() =>
          topics.includes("orders") ? null : "There is no such topic.",
        ),
      waitUntilHealthy: () => log("wait until healthy"),
      nodeIds: () => Promise.resolve([1, 2, 3]),
      overview: () => Promise.resolve(this.overview),
      isCancelled: () => Promise.resolve(this.#isCancelled),
      absenceMs: () => Promise.resolve(this.absenceMs),
      beginApplicationFault: (kind, instance) => log(`${kind} of ${instance}`),
      endApplicationFault: () => log("end of the fault"),
      beginDependencyFault(_, description) {
        hasDependencyFault = true;
        return log(description);
      },
      async endDependencyFault() {
        if (hasDependencyFault) await log("end of the fault on the dependency");
        hasDependencyFault = false;
      },
      expireClients: ({ clientPorts, abortsTransactions }) =>
        log(`expire ${clientPorts.join()}${abortsTransactions ? " and abort" : ""}`).then(() => [
          "billing",
        ]),
      evictClients: (clientPorts) => log(`evict ${clientPorts.join()}`).then(() => ["billing"]),
      groupsAt: () => Promise.resolve(["billing"]),
      // The first request comes from a client that has nothing to expire yet.
      expire: (kind, { id }) => log(`${kind} ${id}`).then(() => id > 0),
      waitForTakeover: (group) => log(`wait for ${group}`).then(() => true),
      close: () => log("close").then(onClosed),
    };
  }
}
