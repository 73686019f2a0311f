import type { Uuid } from "../../base/ids.ts";
import type { Logger } from "../../base/logger.ts";
import type { TimerQueue } from "../../base/timer-queue.ts";
import { type ErrorName, KafkaError } from "../../protocol/errors/kafka-error.ts";
import type { BrokerIncarnations, IsrProposal } from "./isr-state.ts";
import type { LeaderPartition } from "./leader-partition.ts";

/** One partition's entry in an AlterPartition request. */
export interface IsrChange {
  readonly topicId: Uuid;
  readonly partitionIndex: number;
  readonly proposal: IsrProposal;
  /**
   * Whether the leader has lost records that its followers may have, and so needs a new leader
   * epoch.
   */
  readonly hasLostRecords?: boolean;
}

/**
 * Sends an AlterPartition request. Resolves with an error, or null for success, for each change in
 * order. Rejects with KafkaError if the outcome is unknown.
 */
export type AlterIsr = (changes: readonly IsrChange[]) => Promise<readonly (ErrorName | null)[]>;

/** The broker services that IsrChanges uses. */
export interface IsrChangesDependencies {
  readonly alterIsr: AlterIsr;
  readonly brokers: BrokerIncarnations;
  /** Whether this broker's leader lease is valid (rule `leader-lease`). */
  readonly holdsLease: () => boolean;
  /** Returns the current value of replica.lag.time.max.ms. */
  readonly lagMaxMs: () => number;
  readonly timers: TimerQueue;
  readonly logger: Logger;
}

const RETRY_MS = 100;
/** Max partitions per AlterPartition request. The rest wait for the next request. */
const MAX_CHANGES = 1_000;

/** Errors that guarantee the controller changed nothing and has no newer partition state. */
const DEFINITE_REJECTIONS: ReadonlySet<ErrorName> = new Set([
  "INELIGIBLE_REPLICA",
  "INVALID_REQUEST",
]);

/**
 * Sends the ISR changes of this broker's leader partitions to the controller, batched into one
 * AlterPartition request at a time. Corresponds to Kafka's AlterPartitionManager.
 */
export class IsrChanges {
  readonly #dependencies: IsrChangesDependencies;
  readonly #waiting = new Set<LeaderPartition>();
  #isSending = false;
  #isClosed = false;

  constructor(dependencies: IsrChangesDependencies) {
    this.#dependencies = dependencies;
  }

  /** Queues a partition whose ISR may need to shrink or expand. */
  enqueue(partition: LeaderPartition): void {
    if (this.#isClosed) return;
    this.#waiting.add(partition);
    if (!this.#isSending) void this.#sendAll();
  }

  /** Sends the changes that were waiting for the leader lease. */
  onLeaseRenewed(): void {
    if (this.#waiting.size > 0 && !this.#isSending) void this.#sendAll();
  }

  close(): void {
    this.#isClosed = true;
    this.#waiting.clear();
  }

  async #sendAll(): Promise<void> {
    this.#isSending = true;
    try {
      // Wait for a microtask, so that changes queued in the same tick share one request.
      await Promise.resolve();
      for (let proposals = this.#proposals(); proposals.length > 0; proposals = this.#proposals()) {
        await this.#send(proposals);
      }
    } finally {
      this.#isSending = false;
    }
  }

  #proposals() {
    const { holdsLease, lagMaxMs, brokers, logger } = this.#dependencies;
    const proposals: { readonly partition: LeaderPartition; readonly change: IsrChange }[] = [];
    // Without a lease the controller is probably unreachable. Also, a pending ISR member could be
    // elected, so proposing one would stop a sole leader from acknowledging writes (rule
    // `leader-lease`).
    if (!holdsLease()) return proposals;
    for (const partition of this.#waiting) {
      if (proposals.length === MAX_CHANGES) break;
      this.#waiting.delete(partition);
      const proposal = partition.proposeIsr(lagMaxMs(), brokers);
      if (proposal === null) continue;
      const { topic, topicId, partitionIndex, isr } = partition;
      const proposedIsr = proposal.members.map(({ brokerId }) => brokerId);
      const hasNew = proposedIsr.some((brokerId) => !isr.includes(brokerId));
      const action = hasNew ? "expand" : proposedIsr.length < isr.length ? "shrink" : "keep";
      logger.debug({ topic, partitionIndex, isr, proposedIsr }, `Proposing to ${action} the ISR`);
      proposals.push({ partition, change: { topicId, partitionIndex, proposal } });
    }
    return proposals;
  }

  async #send(
    proposals: readonly { readonly partition: LeaderPartition; readonly change: IsrChange }[],
  ): Promise<void> {
    const outcomes = await this.#outcomesOf(proposals.map(({ change }) => change));
    const errors = outcomes?.filter((error) => error !== null) ?? [];
    if (errors.length > 0) {
      this.#dependencies.logger.info(
        { partitionCount: errors.length, errors: [...new Set(errors)] },
        "The controller did not confirm some ISR changes; retrying",
      );
    }
    for (const [index, { partition, change }] of proposals.entries()) {
      const error = outcomes === null ? "NETWORK_EXCEPTION" : (outcomes[index] ?? null);
      const outcome = outcomes === null ? "unknown" : classifyError(error);
      partition.settleIsr(change.proposal, outcome);
      if (outcome !== "accepted") this.#retryLater(partition, error);
    }
  }

  async #outcomesOf(changes: readonly IsrChange[]): Promise<readonly (ErrorName | null)[] | null> {
    try {
      return await this.#dependencies.alterIsr(changes);
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      this.#dependencies.logger.warn(
        { error: error.errorName },
        `AlterPartition request failed: ${error.message}`,
      );
      return null;
    }
  }

  #retryLater(partition: LeaderPartition, error: ErrorName | null): void {
    const { topic, partitionIndex } = partition;
    this.#dependencies.logger.debug(
      { topic, partitionIndex, error },
      "ISR change was not confirmed; retrying",
    );
    this.#dependencies.timers.after(RETRY_MS, () => this.enqueue(partition));
  }
}

/**
 * Classifies an AlterPartition error for `IsrState.settle`. An error caused by newer controller
 * state counts as "unknown": that state may never be committed if the controller is deposed. The
 * change is therefore retried until the metadata settles it.
 */
function classifyError(error: ErrorName | null): "rejected" | "unknown" | "accepted" {
  if (error === null) return "accepted";
  return DEFINITE_REJECTIONS.has(error) ? "rejected" : "unknown";
}
