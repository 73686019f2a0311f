import { InvariantError } from "../../../base/assert.ts";
import { ignore } from "../../../base/ignore.ts";
import type { Logger } from "../../../base/logger.ts";
import { KafkaError } from "../../../protocol/errors/kafka-error.ts";
import type { RaftAppend, RaftClient } from "../../../raft/raft-client.ts";
import type { ControllerResult } from "./controller.ts";
import type { MetadataImage } from "../../metadata/image.ts";
import { ImageBuilder } from "../../metadata/image-builder.ts";
import type { TopicConfigs } from "../../metadata/topic-configs.ts";
import { assertInvariants } from "./invariants.ts";
import { recordBatches } from "./record-batches.ts";

/**
 * The result of a controller operation whose records have been appended to the metadata log, but
 * may not be committed yet.
 */
export interface AppendedResult<A> {
  readonly response: A;
  /**
   * Offset of the operation's last record or, if it wrote none, of the last record that it could
   * see. Null if there is nothing to wait for.
   */
  readonly lastOffset: number | null;
  /** Resolves when the log is committed up to `lastOffset`. Rejects with KafkaError. */
  readonly committed: Promise<void>;
}

export interface ActiveControllerDependencies {
  readonly raft: RaftClient;
  readonly logger: Logger;
}

type AppendStatus = Omit<AppendedResult<unknown>, "response">;

interface Leadership {
  readonly leaderEpoch: number;
  image: MetadataImage;
  /**
   * Status of the most recent append. Until it commits, `image` contains changes that may still be
   * lost.
   */
  lastAppend: AppendStatus;
}

const NOTHING_PENDING: AppendStatus = { lastOffset: null, committed: Promise.resolve() };

/**
 * Runs controller operations while this node is the Raft leader (Kafka's QuorumController).
 * Operations run synchronously, one at a time, and do not wait for the disk. Each sees the records
 * of all earlier operations, committed or not, and concurrent operations share one fsync.
 */
export class ActiveController {
  readonly #raft: RaftClient;
  readonly #logger: Logger;
  readonly #topicConfigs: TopicConfigs;
  #leadership: Leadership | null = null;
  /** The last invariant violation that was logged. Retries repeat it many times per second. */
  #lastViolation = "";

  constructor({ raft, logger }: ActiveControllerDependencies, topicConfigs: TopicConfigs) {
    this.#logger = logger;
    this.#topicConfigs = topicConfigs;
    this.#raft = raft;
  }

  /**
   * The metadata including uncommitted records, or null if this node is not the active controller.
   */
  get image(): MetadataImage | null {
    return this.#leadership?.image ?? null;
  }

  /** Makes this node the active controller. `image` must contain all committed records. */
  activate(leaderEpoch: number, image: MetadataImage): void {
    this.#leadership = { leaderEpoch, image, lastAppend: NOTHING_PENDING };
  }

  /** Stops acting as the active controller. Uncommitted records may or may not survive. */
  deactivate(): void {
    this.#leadership = null;
  }

  /**
   * Runs one operation on the latest image and appends its records. Throws KafkaError:
   * NOT_CONTROLLER, an append error, UNKNOWN_SERVER_ERROR if the operation violates an invariant,
   * or whatever the operation throws.
   */
  run<A>(
    decide: (image: MetadataImage, nextOffset: number) => ControllerResult<A>,
  ): AppendedResult<A> {
    const leadership = this.#leadership;
    if (leadership === null) throw new KafkaError("NOT_CONTROLLER");
    const decided = this.#rejectViolation(() => decide(leadership.image, this.#raft.nextOffset));
    const { records, voterChange, response, respondsImmediately = false } = decided;
    if (respondsImmediately && records.length === 0) {
      return { response, ...NOTHING_PENDING, lastOffset: decided.offsetToApply ?? null };
    }
    const write = (values: readonly Buffer[], appendToLog: () => RaftAppend): void => {
      const image = this.#rejectViolation(() => this.#imageAfter(leadership, values));
      const append = appendToLog();
      leadership.image = image;
      leadership.lastAppend = append;
      // Only the last append's promise is returned, and a failure rejects that one too. Avoid an
      // unhandled rejection here.
      append.committed.catch(ignore);
    };
    // A voter change is a Raft control record. It advances the image's offset but not its content.
    if (voterChange !== undefined) write([], () => this.#raft.changeVoters(voterChange));
    // Usually one batch. Cluster-wide changes may need several, and order their records so that any
    // prefix is safe.
    for (const values of recordBatches(records)) {
      write(values, () => this.#raft.append(leadership.leaderEpoch, values));
    }
    // Wait even if nothing was written: the response may depend on uncommitted records of earlier
    // operations.
    const { lastOffset, committed } = leadership.lastAppend;
    return { response, lastOffset, committed };
  }

  /**
   * Runs an operation that the controller starts by itself, and does not wait for the commit. Returns
   * its response, or null if `run` throws a KafkaError, as it does on an inactive controller.
   */
  tryRun<A>(decide: (image: MetadataImage) => ControllerResult<A>): A | null {
    try {
      return this.run(decide).response;
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      return null;
    }
  }

  /**
   * Returns the image that appending a batch would produce, and asserts its invariants. A record that
   * cannot be replayed must not reach the log either, where it would crash every node at every start.
   */
  #imageAfter({ image, leaderEpoch }: Leadership, records: readonly Buffer[]): MetadataImage {
    const builder = new ImageBuilder(image);
    const baseOffset = this.#raft.nextOffset;
    const lastOffset = baseOffset + Math.max(1, records.length) - 1;
    builder.replayBatch({ baseOffset, lastOffset, leaderEpoch, timestampMs: 0, records });
    const delta = builder.build();
    assertInvariants(delta, this.#topicConfigs);
    return delta.image;
  }

  /**
   * Runs a step that has no side effects, and turns its InvariantError into a failure of the operation.
   * The process does not exit, because each successor would repeat the step and exit too.
   */
  #rejectViolation<A>(step: () => A): A {
    try {
      return step();
    } catch (error) {
      if (!(error instanceof InvariantError)) throw error;
      const message =
        "The controller rejected a metadata change that violates an invariant. " +
        "This is a bug in Holdfast; please report it with the active controller's log.";
      if (error.message !== this.#lastViolation) this.#logger.error({ error }, message);
      this.#lastViolation = error.message;
      throw new KafkaError("UNKNOWN_SERVER_ERROR", message, { cause: error });
    }
  }
}
