import type { Disk } from "../../base/disk.ts";
import type { Logger } from "../../base/logger.ts";
import type { BackgroundTasks } from "./background-tasks.ts";
import { DirectoryError } from "../format/directory-error.ts";
import { hasFreeSpace, PROBE_INTERVAL_MS } from "./directory-health.ts";
import type { UnusableDirectory } from "./directory-opening.ts";
import type { LogDirectory } from "./log-directory.ts";
import type { LogDirectoryState } from "./options.ts";

export interface UnusableDirectoriesDependencies {
  readonly disk: Pick<Disk, "statfs">;
  readonly logger: Logger;
  readonly background: BackgroundTasks;
  /** Tries to open the directory again. Throws DirectoryError. */
  readonly open: (path: string) => Promise<LogDirectory>;
  readonly onOpened: (directory: LogDirectory) => void;
}

/**
 * The log directories that could not be opened at startup. A full one is retried every second and
 * opened once it has space. Any other stays offline until restart.
 */
export class UnusableDirectories {
  readonly #dependencies: UnusableDirectoriesDependencies;
  #list: readonly UnusableDirectory[];

  constructor(dependencies: UnusableDirectoriesDependencies, list: readonly UnusableDirectory[]) {
    this.#dependencies = dependencies;
    this.#list = list;
  }

  get paths(): readonly string[] {
    return this.#list.map(({ path }) => path);
  }

  get states(): readonly LogDirectoryState[] {
    return this.#list.map((each) => ({
      path: each.path,
      directoryId: null,
      isOnline: false,
      isFull: isFull(each),
    }));
  }

  start(): void {
    if (!this.#list.some(isFull)) return;
    this.#dependencies.background.every(PROBE_INTERVAL_MS, async () => {
      for (const directory of this.#list) {
        if (isFull(directory)) await this.#retry(directory);
      }
    });
  }

  async #retry(directory: UnusableDirectory): Promise<void> {
    const { disk, logger, open, onOpened } = this.#dependencies;
    const { path } = directory;
    if (!(await hasFreeSpace(disk, path))) return;
    const others = this.#list.filter((each) => each !== directory);
    try {
      const opened = await open(path);
      this.#list = others;
      logger.warn({ directory: path }, "Log directory has free space again and is now online");
      onOpened(opened);
    } catch (error) {
      if (!(error instanceof DirectoryError)) throw error;
      if (error.awaitsSpace) return;
      this.#list = [...others, { path, error }];
      logger.error(
        { directory: path, error },
        "Failed to open log directory; its partitions stay offline. Fix the reported error, then restart the broker",
      );
    }
  }
}

function isFull({ error }: UnusableDirectory): boolean {
  return error.awaitsSpace;
}
