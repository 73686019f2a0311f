import type { Clock } from "../../../base/clock.ts";
import type { Logger } from "../../../base/logger.ts";
import type { Offload } from "../../../base/offload.ts";
import { KafkaError } from "../../../protocol/errors/kafka-error.ts";
import { SHARE_GROUP_STATE_TOPIC } from "../../../protocol/topic-names.ts";
import { toKafkaError } from "../../../replica/partition/errors.ts";
import type { EffectOrigin } from "../../coordinator/core.ts";
import { clientErrorName } from "../../coordinator/errors.ts";
import type { CoordinatorLog } from "../../coordinator/log.ts";
import { CoordinatorRuntime } from "../../coordinator/runtime.ts";
import type { ShardOptions } from "../../coordinator/shard.ts";
import type { ShareState } from "../contract.ts";
import {
  type MetadataView,
  type PruneEffect,
  ShareStateCore,
  type ShareStateOptions,
  type ShareStates,
  type StateCommand,
} from "./core.ts";
import { shareStatePartitionOf } from "../partitioning.ts";
import type { StateRecord } from "./records.ts";
import type { StateRequest } from "./requests.ts";

export interface ShareCoordinatorDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly offload: Offload;
  readonly metadata: MetadataView;
  /** Deletes the records below a committed offset of __share_group_state, unless `signal` aborts first. */
  readonly prune: (partitionIndex: number, offset: number, signal: AbortSignal) => Promise<void>;
}

export type ShareCoordinatorOptions = ShareStateOptions & ShardOptions;

type Responses = Record<StateRequest["kind"], ShareState | KafkaError>;

/**
 * This broker's share coordinator. It stores the state of the share partitions that hash to the
 * __share_group_state partitions that this broker leads.
 */
export class ShareCoordinator {
  readonly #dependencies: ShareCoordinatorDependencies;
  readonly #logger: Logger;
  readonly #runtime: CoordinatorRuntime<
    ShareStates,
    StateCommand,
    StateRecord,
    Responses,
    PruneEffect
  >;

  constructor(dependencies: ShareCoordinatorDependencies, options: ShareCoordinatorOptions) {
    this.#dependencies = dependencies;
    this.#logger = dependencies.logger.child({ component: "share-coordinator" });
    this.#runtime = new CoordinatorRuntime(
      {
        ...dependencies,
        logger: this.#logger,
        runEffect: (effect, origin) => this.#prune(effect, origin),
      },
      new ShareStateCore(dependencies.metadata, options),
      options,
    );
  }

  /** Called when this broker becomes the leader of a __share_group_state partition. */
  onLeadership(partitionIndex: number, leaderEpoch: number, log: CoordinatorLog): void {
    this.#runtime.onLeadership(partitionIndex, leaderEpoch, log);
  }

  /** Called when this broker stops leading a __share_group_state partition. Idempotent. */
  onResignation(partitionIndex: number): void {
    this.#runtime.onResignation(partitionIndex);
  }

  /** Removes the state that any share group has for a topic that no longer exists. */
  onTopicsDeleted(): void {
    this.#runtime.broadcast({ kind: "scanForDeletedTopics" });
  }

  /**
   * See `ServeStateRequest`. A response that commits no record, such as a read or an error, waits until
   * this broker is known to be the coordinator still (rule `confirmed-coordinator-reads`).
   */
  async serve(request: StateRequest): Promise<ShareState> {
    const topic =
      this.#dependencies.metadata.pendingImage.topicsByName.get(SHARE_GROUP_STATE_TOPIC);
    if (topic === undefined) throw new KafkaError("NOT_COORDINATOR");
    const partitionIndex = shareStatePartitionOf(request.key, topic.partitions.length);
    const runtime = this.#runtime;
    const response = await runtime
      .linearize(partitionIndex, () => runtime.submit(partitionIndex, request))
      .catch((cause: unknown) => new KafkaError(clientErrorName(cause), undefined, { cause }));
    if (response instanceof KafkaError) throw response;
    return response;
  }

  /** Fails the waiting requests with NOT_COORDINATOR. Idempotent. */
  close(): Promise<void> {
    return this.#runtime.close();
  }

  #prune({ offset }: PruneEffect, { partitionIndex, signal }: EffectOrigin<StateCommand>): void {
    this.#dependencies.prune(partitionIndex, offset, signal).catch((cause: unknown) => {
      const error = toKafkaError(cause);
      if (signal.aborted) return;
      this.#logger.warn(
        { partitionIndex, offset, error },
        `Failed to prune ${SHARE_GROUP_STATE_TOPIC}-${partitionIndex}; will retry`,
      );
    });
  }
}
