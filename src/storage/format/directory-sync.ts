import { type Disk, DiskError, isResourceExhausted } from "../../base/disk.ts";
import { Limiter } from "../../base/limiter.ts";

const MAX_CONCURRENT_CREATIONS = 32;

/**
 * Coalesces fsyncs of one directory. Callers that arrive while an fsync is running share the next
 * one, so partitions that are created together share the fsyncs of the log directory.
 */
export class DirectorySync {
  /**
   * Limits how many partition directories are created in this directory at once. The disk's queues
   * are FIFO, so the first write to thousands of partitions would otherwise hold up the metadata log
   * until the quorum loses its leader.
   */
  readonly creations = new Limiter(MAX_CONCURRENT_CREATIONS);
  readonly #disk: Pick<Disk, "syncDir">;
  readonly #path: string;
  #running: Promise<void> | null = null;
  #next: Promise<void> | null = null;
  /**
   * The first fatal error. A failed fsync is never retried, and all later calls fail too (rule
   * `fsync-failure-is-final`).
   */
  #failure: { readonly error: unknown } | null = null;

  constructor(disk: Pick<Disk, "syncDir">, path: string) {
    this.#disk = disk;
    this.#path = path;
  }

  /**
   * Resolves once all directory entries created, renamed or removed before the call are durable.
   * Throws DiskError.
   */
  sync(): Promise<void> {
    if (this.#running === null) return this.#start();
    // Start the next fsync even if this one fails: a resource shortage may be over by then.
    const startNext = (): Promise<void> => this.#startNext();
    this.#next ??= this.#running.then(startNext, startNext);
    return this.#next;
  }

  #startNext(): Promise<void> {
    this.#next = null;
    return this.#start();
  }

  #start(): Promise<void> {
    this.#running = this.#sync();
    return this.#running;
  }

  async #sync(): Promise<void> {
    try {
      if (this.#failure !== null) throw this.#failure.error;
      await this.#disk.syncDir(this.#path);
    } catch (error) {
      // A resource shortage means that the directory could not be opened. No fsync failed, so a
      // retry is safe.
      if (!(error instanceof DiskError && isResourceExhausted(error))) this.#failure = { error };
      throw error;
    } finally {
      this.#running = null;
    }
  }
}
