import { DiskError, isResourceExhausted } from "../base/disk.ts";
import { KafkaError } from "../protocol/errors/kafka-error.ts";
import type { Effect, RecordsPosition, SnapshotPosition } from "./core/events.ts";
import type { ReplicaLog } from "./log/replica-log.ts";
import type { SnapshotStore } from "./log/snapshot-store.ts";
import type { RaftTransport } from "./transport/transport.ts";

export interface FetchResponderDependencies {
  readonly transport: RaftTransport;
  readonly replicaLog: ReplicaLog;
  readonly snapshots: SnapshotStore;
  /** Whether this node is still the leader in `epoch`. */
  readonly isLeading: (epoch: number) => boolean;
  /** Returns the log end offset in the core's view, which may be ahead of what is written. */
  readonly endOffset: () => number;
  /**
   * Called when the local log or a snapshot cannot be read. The node must then stop leading (rule
   * `repair-from-replica`).
   */
  readonly onUnreadable: (error: KafkaError | DiskError) => void;
  /** Called when a replica needs the newest snapshot, and its file is corrupt or missing. */
  readonly onSnapshotLost: () => void;
}

/**
 * Max reads in progress for one replica, which bounds the memory that its requests use. A replica
 * sends one request at a time, and repeats it if there is no response.
 */
const MAX_READS_PER_REPLICA = 8;

/**
 * Builds and sends the leader's responses that need a disk read: fetched records and snapshot
 * chunks.
 */
export class FetchResponder {
  readonly #dependencies: FetchResponderDependencies;
  readonly #maxBytes: number;
  /** Fetches waiting for their records to be written, by the sender's node id. */
  readonly #unwritten = new Map<number, RecordsPosition>();
  /** The number of reads in progress, by the requester's node id. */
  readonly #readCounts = new Map<number, number>();

  constructor(dependencies: FetchResponderDependencies, options: { readonly maxBytes: number }) {
    this.#dependencies = dependencies;
    this.#maxBytes = options.maxBytes;
  }

  apply(effect: Extract<Effect, { kind: "sendRecords" | "sendSnapshotChunk" }>): void {
    if (effect.kind === "sendRecords") void this.#sendRecords(effect.to, effect.position);
    else void this.#sendSnapshotChunk(effect.to, effect.position);
  }

  /**
   * Sends the records written so far. It does not wait for the leader's own fsync, so replication
   * overlaps with it.
   */
  async #sendRecords(to: number, position: RecordsPosition): Promise<void> {
    const { transport, replicaLog, isLeading, endOffset } = this.#dependencies;
    const { epoch, fetchOffset } = position;
    const batches = await this.#tryRead(to, () => replicaLog.read(fetchOffset, this.#maxBytes));
    if (batches === null || !isLeading(epoch)) return;
    if (batches.length === 0 && fetchOffset < endOffset()) {
      this.#unwritten.set(to, position);
      return;
    }
    const outcome = { kind: "records", batches } as const;
    transport.send(to, { kind: "fetchResponse", ...position, outcome });
  }

  /** Retries the fetches that were waiting for records. Called when the log has advanced. */
  retry(): void {
    const unwritten = [...this.#unwritten];
    this.#unwritten.clear();
    for (const [to, position] of unwritten) void this.#sendRecords(to, position);
  }

  async #sendSnapshotChunk(to: number, position: SnapshotPosition): Promise<void> {
    const { transport, snapshots, isLeading, onSnapshotLost } = this.#dependencies;
    const { id, epoch } = position;
    const chunk = await this.#tryRead(to, async () => {
      // The replica discards a corrupt snapshot and starts again, so only the leader can end that loop.
      const isIntact = position.position > 0 || (await snapshots.validate(id));
      return {
        read: isIntact ? await snapshots.readChunk(id, position.position, this.#maxBytes) : null,
      };
    });
    if (chunk === null || !isLeading(epoch)) return;
    const { read } = chunk;
    if (read !== null) transport.send(to, { kind: "snapshotChunk", ...position, ...read });
    // A response would make the replica request the same snapshot at once. It retries after its timeout.
    else if (snapshots.isNewestLost) onSnapshotLost();
    else transport.send(to, { kind: "snapshotGone", epoch, id });
  }

  /**
   * Runs a read for a replica. Returns null if it fails or the replica has too many in progress. No
   * response is sent then, and the replica retries.
   */
  async #tryRead<T>(nodeId: number, read: () => Promise<T>): Promise<T | null> {
    const readCount = this.#readCounts.get(nodeId) ?? 0;
    if (readCount === MAX_READS_PER_REPLICA) return null;
    this.#readCounts.set(nodeId, readCount + 1);
    try {
      return await read();
    } catch (error) {
      if (error instanceof DiskError) this.#dependencies.onUnreadable(error);
      else if (!(error instanceof KafkaError)) throw error;
      // Other errors need no action: the next fetch handles an advanced log start, and a failed log
      // notifies its listener.
      else if (isUnreadable(error)) this.#dependencies.onUnreadable(error);
      return null;
    } finally {
      const remaining = (this.#readCounts.get(nodeId) ?? 0) - 1;
      if (remaining > 0) this.#readCounts.set(nodeId, remaining);
      else this.#readCounts.delete(nodeId);
    }
  }
}

/** Whether a read of the log has failed because of corruption or a faulty disk. */
function isUnreadable({ errorName, cause }: KafkaError): boolean {
  if (errorName === "CORRUPT_MESSAGE") return true;
  return cause instanceof DiskError && !isResourceExhausted(cause);
}
