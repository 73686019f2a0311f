import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import type { RaftAppend, RaftClient } from "../../raft/raft-client.ts";
import type { ControllerResult } from "./controller.ts";
import type { MetadataImage } from "../metadata/image.ts";
import { ImageBuilder } from "../metadata/image-builder.ts";
import { recordBatches } from "./record-batches.ts";

/**
 * The result of a controller operation whose records have been appended to the metadata log, but
 * may not be committed yet.
 */
export interface Decided<A> {
  readonly answer: A;
  /**
   * Offset of the operation's last record or, if it wrote none, of the last record that it could
   * see. Null if there is nothing to wait for.
   */
  readonly lastOffset: number | null;
  /** Resolves when the log is committed up to `lastOffset`. Rejects with KafkaError. */
  readonly committed: Promise<void>;
}

type Outcome = Omit<Decided<unknown>, "answer">;

interface Lead {
  readonly leaderEpoch: number;
  image: MetadataImage;
  /**
   * Status of the most recent append. Until it commits, `image` contains changes that may still be
   * lost.
   */
  outcome: Outcome;
}

const SETTLED: Outcome = { lastOffset: null, committed: Promise.resolve() };

/**
 * Runs controller operations while this node is the Raft leader (Kafka's QuorumController).
 * Operations run synchronously, one at a time, and do not wait for the disk. Each sees the records
 * of all earlier operations, committed or not, and concurrent operations share one fsync.
 */
export class ActiveController {
  readonly #raft: RaftClient;
  #lead: Lead | null = null;

  constructor(raft: RaftClient) {
    this.#raft = raft;
  }

  /**
   * The metadata including uncommitted records, or null if this node is not the active controller.
   */
  get image(): MetadataImage | null {
    return this.#lead?.image ?? null;
  }

  /** Makes this node the active controller. `image` must contain all committed records. */
  activate(leaderEpoch: number, image: MetadataImage): void {
    this.#lead = { leaderEpoch, image, outcome: SETTLED };
  }

  /** Stops acting as the active controller. Uncommitted records may or may not survive. */
  deactivate(): void {
    this.#lead = null;
  }

  /**
   * Runs one operation on the latest image and appends its records. Throws KafkaError:
   * NOT_CONTROLLER, an append error, or whatever the operation throws.
   */
  run<A>(decide: (image: MetadataImage, nextOffset: number) => ControllerResult<A>): Decided<A> {
    const lead = this.#lead;
    if (lead === null) throw new KafkaError("NOT_CONTROLLER");
    const decided = decide(lead.image, this.#raft.nextOffset);
    const { records, voterChange, answer, answersAtOnce = false } = decided;
    if (answersAtOnce && records.length === 0) return { answer, ...SETTLED };
    const appended = (append: RaftAppend, values: readonly Buffer[]): void => {
      const builder = new ImageBuilder(lead.image);
      const { leaderEpoch } = lead;
      builder.replayBatch({ ...append, leaderEpoch, timestampMs: 0, records: values });
      lead.image = builder.build().image;
      lead.outcome = append;
      // Only the last append's promise is returned, and a failure rejects that one too. Avoid an
      // unhandled rejection here.
      append.committed.catch(ignore);
    };
    // A voter change is a Raft control record. It advances the image's offset but not its content.
    if (voterChange !== undefined) appended(this.#raft.changeVoters(voterChange), []);
    // Usually one batch. Cluster-wide changes may need several, and order their records so that any
    // prefix is safe.
    for (const values of recordBatches(records)) {
      appended(this.#raft.append(lead.leaderEpoch, values), values);
    }
    // Wait even if nothing was written: the response may depend on uncommitted records of earlier
    // operations.
    const { lastOffset, committed } = lead.outcome;
    return { answer, lastOffset, committed };
  }
}

function ignore(): void {
  // The caller learns of the failure through the last append.
}
