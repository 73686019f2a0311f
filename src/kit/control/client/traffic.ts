import { setMaxListeners } from "node:events";
import { SystemClock } from "../../../base/clock.ts";
import { ClusterError } from "../../../client/errors.ts";
import { Deadline, Pending } from "../../../client/wait.ts";
import type { AuditReport } from "../../../audit/report/model/types.ts";
import { findFaultsWithoutHit } from "../../../audit/checks/results/risk.ts";
import type { AuditOptions } from "../../../audit/checks/results/types.ts";
import { explainRisk } from "../../../audit/report/findings/risks.ts";
import type { OutputOf } from "../api/operations.ts";
import type { WaitOptions } from "../api/types.ts";
import { checkCount, checkOptionNames, checkTopicName, checkWaitOptions } from "./arguments.ts";
import { type CompareOptions, Comparer } from "./comparer.ts";
import { LikelyLoss } from "./likely-loss.ts";
import { type Outcome as SendOutcome, Sender } from "./sender.ts";
import type { Outcome } from "./sink-wait.ts";
import type { SinkFunction } from "./sinks.ts";
import { type TrafficCluster, TrafficTopic } from "./traffic-topic.ts";

/**
 * Writes a record that contains `id`, the 36 characters of a UUID. That text may be anywhere in the key, the value or a
 * header, such as in a string field of JSON, Avro or Protobuf. It must not be hashed, encoded or converted to 16 bytes.
 * Resolves when the client reports success, and rejects when it gives up.
 */
export type SendFunction = (id: string) => PromiseLike<unknown>;

/** The options of {@link Cluster.keepSending}. */
export interface TrafficOptions {
  /** The max number of sends in flight. Default: 1. */
  readonly concurrency?: number | undefined;
  /** The max number of sends that begin in a second. Default: 200. */
  readonly ratePerSecond?: number | undefined;
  /**
   * The number of records in which a send puts its id, or a function that returns that number for an id. These records must
   * differ in their key, value or headers, because equal ones count as copies of one record. A retry must write an equal
   * record, or it counts as another one, and can hide a loss. The function may also get the id of a failed send.
   *
   * Without this option, a send writes one record, and {@link Traffic.stop} rejects if the topic has an id in records that differ.
   * With a consumer's `sink`, it is the number of rows there, and further rows are duplicates even if they differ. The default
   * is then the number of the ids that were delivered once and met no failed write, and {@link Traffic.stop} rejects if that varies.
   */
  readonly recordsPerSend?: number | ((id: string) => number) | undefined;
  /**
   * Where the ids must arrive in the end: the name of a topic, or a function that returns the rows of a consumer's store.
   * {@link Traffic.stop} then waits for them there. Name the traffic's own topic for a service that responds before it writes.
   */
  readonly sink?: string | SinkFunction | undefined;
}

/** The results of the client's sends, compared with the topic's records, or with the sink's. The lists hold the sends' ids. */
export interface TrafficResult {
  /** The ids whose send resolved, in that order. */
  readonly acknowledged: readonly string[];
  /** The ids whose send rejected. The topic may have them all the same. */
  readonly failed: readonly { readonly id: string; readonly error: unknown }[];
  /** The acknowledged ids that no record has, or fewer different records than `recordsPerSend`. */
  readonly lost: readonly string[];
  /** The ids, acknowledged or failed, that two equal records have, or more records than `recordsPerSend`. */
  readonly duplicated: readonly string[];
}

/**
 * What `toHaveNoDataLoss` needs to judge a traffic, and to say why it fails.
 * @internal
 */
export interface TrafficEvidence extends TrafficResult, Outcome {
  readonly sinkName: string;
  /** Whether the wait for the sink has ended early, because the audit had failed. */
  readonly isCutShort: boolean;
  /** The audit of the topics with its ids since it began. Null if the cluster has no audit, or it has failed after a loss. */
  readonly audit: AuditReport | null;
}

const clock = new SystemClock();

/**
 * A stream of sends with unique ids, from {@link Cluster.keepSending}. It is Jepsen's set test: add elements
 * during the faults, read once at the end, and look for each acknowledged element.
 *
 * @group Classes
 */
export class Traffic {
  readonly #cluster: TrafficCluster;
  readonly #topic: TrafficTopic;
  readonly #sender: Sender;
  readonly #comparer: Comparer;
  /** The cluster's time before the first send, and the faults that were in force then. Undefined without an audit. */
  readonly #beginning: Promise<OutputOf<"beginTraffic">> | undefined;
  readonly #createdMs = clock.nowMs();
  /** The number of the cluster's faults that were injected before this traffic. */
  readonly #earlierFaultCount: number;
  /** The faults that were injected until this traffic stopped. Null until then. */
  #faults: TrafficCluster["faults"] | null = null;

  /** @internal */
  constructor(cluster: TrafficCluster, topic: string, send: SendFunction, options: TrafficOptions) {
    checkTopicName("keepSending", topic);
    if (typeof send !== "function") {
      const message =
        "keepSending: expected a function that sends one record, after the topic's name";
      throw new ClusterError("INVALID_ARGUMENT", message);
    }
    checkOptionNames("keepSending", options, [
      "concurrency",
      "ratePerSecond",
      "recordsPerSend",
      "sink",
    ]);
    const { concurrency = 1, ratePerSecond = 200, recordsPerSend, sink = topic } = options;
    checkCount("keepSending: concurrency", concurrency, 1);
    checkCount("keepSending: ratePerSecond", ratePerSecond, 1);
    if (recordsPerSend !== undefined && typeof recordsPerSend !== "function")
      checkCount("keepSending: recordsPerSend", recordsPerSend, 1);
    if (typeof sink !== "function")
      checkTopicName("keepSending: sink, unless it is a function", sink);
    const sender = (this.#sender = new Sender(send, cluster.closed));
    sender.throwIfMisused();
    this.#cluster = cluster;
    this.#earlierFaultCount = cluster.faults.length;
    this.#topic = new TrafficTopic(cluster, topic);
    const sends = { indexes: sender.indexes, acknowledged: sender.acknowledged, recordsPerSend };
    this.#comparer = new Comparer(cluster, this.#topic, sends, options.sink);
    // Each traffic listens to the signal while it waits.
    setMaxListeners(0, cluster.closed);
    void this.#comparer.watch?.begin();
    if (cluster.ping !== undefined) sender.everySecond(cluster.ping);
    this.#beginning = cluster.audits?.begin();
    // `stop` reports an error of the beginning.
    void Promise.allSettled([this.#beginning, this.#topic.readStart(() => sender.hasEnded())]).then(
      () => sender.run(concurrency, 1000 / ratePerSecond),
    );
  }

  /**
   * Resolves when `count` sends in a row are acknowledged. Only sends that begin after this call count, and one that fails
   * or hangs restarts the count. So after a fault, it shows that writes work again.
   *
   * With several partitions, wait for 50 or more, or the sends may all miss a partition that is still down. Remove a fault
   * that fails sends at random before you wait.
   *
   * Rejects with `TIMEOUT`, the last send error, and what the cluster knows about the topic.
   */
  async waitForAcks(count: number, options: WaitOptions = {}): Promise<void> {
    await this.#waitFor("waitForAcks", count, options);
    // The first send may have created the topic.
    if (!this.#topic.hasBeenSeen) await this.#topic.lookUp();
  }

  /** Resolves when `count` sends that begin after this call have failed. Rejects with `TIMEOUT`. */
  waitForFailures(count: number, options: WaitOptions = {}): Promise<void> {
    return this.#waitFor("waitForFailures", count, options);
  }

  /**
   * Stops sending, waits for the sends in flight, and compares their results with the topic's committed records, which it
   * waits for as {@link Cluster.readTopic} does. Each wait gets `timeoutMs`. Another call compares again, for example after a
   * further fault. A topic that has existed and is gone, as after the loss of all disks, has lost every id.
   *
   * With {@link TrafficOptions.sink}, it waits for the ids to arrive there, and then for the last commits of the topic's consumer
   * groups. By default it gives up after 90 seconds without progress, whereas `timeoutMs` limits the whole wait. It rejects
   * with `TIMEOUT` and their lag if they stall, and with `INVALID_STATE` if the sink's function throws.
   *
   * Rejects with `TIMEOUT` if a send does not settle, and with `INVALID_STATE` if none was acknowledged.
   * Rejects with `INVALID_STATE` if request faults or disk faults of the test were in force during the traffic, and none has hit.
   * Rejects with `INVALID_ARGUMENT` if the ids cannot be seen: the topic has none of them, but has new records without any id.
   * It also does so if the topic has an id in records that differ, unless the traffic has {@link TrafficOptions.recordsPerSend}.
   */
  async stop(options: WaitOptions = {}): Promise<TrafficResult> {
    try {
      const faults = await this.#stopSending(options);
      const [risk] = findFaultsWithoutHit(await Promise.all(faults.map((fault) => fault.info())));
      const words = risk && explainRisk(risk);
      if (words) throw new ClusterError("INVALID_STATE", `${words.reason} ${words.remedy}`);
      const { onCheck } = new LikelyLoss(this.#comparer.sinkName);
      const result = await this.#compare({ ...options, checksDuplicates: true, onCheck });
      const { acknowledged, failed, lost, duplicated, stall } = result;
      if (stall === undefined) return { acknowledged, failed, lost, duplicated };
      const loss = `${lost.length} of ${acknowledged.length} acknowledged ids are lost, such as "${lost[0]}". `;
      throw new ClusterError("TIMEOUT", (lost.length > 0 ? loss : "") + stall);
    } finally {
      this.#comparer.watch?.end();
    }
  }

  /** Stops sending at the end of an `await using` block. It waits for no send, and compares nothing. */
  [Symbol.asyncDispose](): Promise<void> {
    this.#endSends();
    this.#comparer.watch?.end();
    return Promise.resolve();
  }

  /**
   * Like `stop`, for `toHaveNoDataLoss`. It leaves faults without a hit to the audit, and rejects if that cannot be made.
   * @internal
   */
  async stopWithEvidence(
    { allow, ...options }: Pick<AuditOptions, "allow"> & WaitOptions,
    checksDuplicates: boolean,
  ): Promise<TrafficEvidence> {
    try {
      const faultIds = (await this.#stopSending(options)).map(({ id }) => id);
      const { sinkName, rows } = this.#comparer;
      const { traffic, toClusterTime } = await this.#describe();
      const { indexes, settledMs } = this.#sender;
      const timeOf = (id: string): number => toClusterTime(settledMs[indexes.get(id) ?? 0] ?? 0);
      const isHarmed = ({ lost, duplicated }: Outcome): boolean =>
        lost.length > 0 || (checksDuplicates && duplicated.length > 0);
      const auditOf = async (outcome: Outcome): Promise<AuditReport | undefined> =>
        this.#cluster.audits?.run({
          ...traffic,
          faultIds,
          allow,
          ...(isHarmed(outcome) && {
            sends: await this.#comparer.sendsOf(outcome, timeOf, options),
          }),
        });
      const likely = new LikelyLoss(sinkName, auditOf);
      const result = await this.#compare({ ...options, checksDuplicates, onCheck: likely.onCheck });
      // After a loss or a stall, the audit only explains it.
      const audit =
        likely.failedAudit ??
        (await auditOf(result).catch((error: unknown) => {
          if (!isHarmed(result) && result.stall === undefined) throw error;
        }));
      const isComplete = result.lost.length === 0 && result.stall === undefined;
      if (isComplete && audit?.trafficIds && audit.verdict !== "failed")
        await rows?.check(audit.trafficIds, options);
      return { ...result, sinkName, isCutShort: likely.failedAudit !== null, audit: audit ?? null };
    } finally {
      this.#comparer.watch?.end();
    }
  }

  /** Waits for the sends in flight, and resolves with the test's faults that were in force during the traffic. */
  async #stopSending(options: WaitOptions): Promise<TrafficCluster["faults"]> {
    const sender = this.#sender;
    this.#endSends();
    const faults = (this.#faults ??= [...this.#cluster.faults]);
    const topic = this.#topic.name;
    await this.#deadlineOf("stop", options).until(`the last sends to topic ${topic}`, () => {
      sender.throwIfMisused();
      return sender.countInFlight() === 0 ? null : new Pending(sender.describe());
    });
    if (sender.acknowledged.length === 0) {
      const problem = `No send to topic ${topic} was acknowledged, so there is nothing to compare.`;
      const message = `${problem} Call waitForAcks() before stop(). ${sender.describe()}`;
      throw new ClusterError("INVALID_STATE", message);
    }
    const { faultIds = [] } = (await this.#beginning) ?? {};
    return faults.filter(
      ({ id }, index) => index >= this.#earlierFaultCount || faultIds.includes(id),
    );
  }

  /** Compares, and tells the cluster's audits what was counted. */
  async #compare(options: Omit<CompareOptions, "judge">): Promise<TrafficResult & Outcome> {
    const { acknowledged, failed } = this.#sender;
    const { audits } = this.#cluster;
    const { timeoutMs } = options;
    const { traffic, toClusterTime } = await this.#describe();
    const judge = async () => (await audits?.run({ ...traffic, timeoutMs }))?.trafficIds;
    const outcome = await this.#comparer.compare({ ...options, judge });
    await audits?.record({
      ...traffic,
      ...(await this.#comparer.lacksOf(outcome, toClusterTime, { timeoutMs })),
    });
    return { acknowledged: [...acknowledged], failed: [...failed], ...outcome };
  }

  /** Returns the traffic as the audits know it, and the conversion of a time to their clock. */
  async #describe() {
    const { startMs = 0 } = (await this.#beginning) ?? {};
    return {
      traffic: { ...this.#comparer.topics, startMs, ids: this.#sender.acknowledged },
      toClusterTime: (timeMs: number): number => startMs + timeMs - this.#createdMs,
    };
  }

  #endSends(): void {
    this.#sender.isStopped = true;
    this.#comparer.watch?.endSends();
  }

  async #waitFor(
    method: "waitForAcks" | "waitForFailures",
    count: number,
    options: WaitOptions,
  ): Promise<void> {
    checkCount(`${method}: count`, count, 1);
    const earlierCount = this.#sender.outcomes.length;
    const outcome = method === "waitForAcks" ? "acknowledged" : "failed";
    const goal = `${count} more ${outcome} ${count === 1 ? "send" : "sends"} to topic ${this.#topic.name}`;
    await this.#deadlineOf(method, options).until(goal, () => {
      this.#sender.throwIfMisused();
      const later = this.#sender.outcomes.slice(earlierCount);
      const total = later.filter((each) => each === outcome).length;
      const counted = outcome === "acknowledged" ? maxAcksInARow(later) : total;
      if (counted >= count) return null;
      if (this.#sender.isStopped)
        throw new ClusterError("INVALID_STATE", `${method}: the traffic has been stopped`);
      const restarts = `, but at most ${counted} in a row: each send that fails or hangs restarts the count`;
      const progress = `There were ${total} during the wait${counted < total ? restarts : ""}.`;
      return new Pending(`${progress} ${this.#sender.describe()}`);
    });
  }

  #deadlineOf(method: string, options: WaitOptions): Deadline {
    checkWaitOptions(method, options);
    const startMs = clock.nowMs();
    const context = {
      diagnose: () => this.#diagnose(clock.nowMs() - startMs),
      isChanging: () => true,
    };
    return new Deadline(this.#cluster.closed, options.timeoutMs, context);
  }

  /** Returns what the cluster knows about a wait that has failed after `waitedMs`. */
  async #diagnose(waitedMs: number): Promise<readonly string[]> {
    // A leader may have changed long ago, or its partition may be idle. A client that still gets acknowledgements is not stuck.
    const isStalled = clock.nowMs() - this.#sender.lastAckMs >= waitedMs / 2;
    const wait = { durationMs: Math.ceil(waitedMs), start: this.#topic.start ?? [] };
    const { sentences, oldLeaders } = await this.#cluster.diagnose(this.#topic.name, wait);
    if (!isStalled || oldLeaders.length === 0) return sentences;
    return [
      ...sentences,
      `The client is probably stuck on the old leader, node ${[...new Set(oldLeaders)].join(" or ")}: ` +
        'see "Any fault of the leader" in docs/testing/clusters.md.',
    ];
  }
}

function maxAcksInARow(outcomes: readonly SendOutcome[]): number {
  let max = 0;
  let current = 0;
  for (const outcome of outcomes) {
    current = outcome === "acknowledged" ? current + 1 : 0;
    max = Math.max(max, current);
  }
  return max;
}
