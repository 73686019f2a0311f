import { closeSync, openSync, renameSync, unlinkSync, writevSync } from "node:fs";
import type { Logger } from "../../base/logger.ts";
import { withoutFirst } from "../../base/vectors.ts";
import { PAGE_CACHE_FILE, pageCacheImage } from "../../storage/disk/page-cache-image.ts";
import type { VolatileDisk } from "../../storage/disk/volatile-disk.ts";
import { EXIT_CODES } from "./command-line.ts";

/** The kernel takes no longer vector at once (IOV_MAX). */
const MAX_VECTORS = 1024;

/**
 * The process dies as by kill -9 on a machine that goes on: what its own page cache holds is left for the next
 * start, as a kernel's would be (R1, decision 0013). All of it in one synchronous call, so that from its
 * first line on nothing is answered, received, or finished.
 */
export function dieLeavingPageCache(volatileDisk: VolatileDisk | null, logger: Logger): void {
  try {
    for (const root of volatileDisk?.roots ?? []) {
      const image = pageCacheImage(root);
      if (image.length > 0) leave(`${root.path}/${PAGE_CACHE_FILE}`, image);
    }
  } catch (error) {
    logger.fatal({ error }, "the page cache could not be left: this death was a power cut");
    process.exit(EXIT_CODES.fatal);
  }
  process.kill(process.pid, "SIGKILL");
  // The first process of a container cannot do that to itself.
  process.exit(EXIT_CODES.fatal);
}

function leave(path: string, image: readonly Buffer[]): void {
  const unfinished = `${path}.new`;
  const descriptor = openSync(unfinished, "w");
  try {
    for (let index = 0; index < image.length; index += MAX_VECTORS) {
      let rest: readonly Uint8Array[] = image.slice(index, index + MAX_VECTORS);
      while (rest.length > 0) rest = withoutFirst(rest, writevSync(descriptor, rest));
    }
  } catch (error) {
    // On a disk that is full it would take the room that the next start waits for.
    unlinkSync(unfinished);
    throw error;
  } finally {
    closeSync(descriptor);
  }
  // Whole or not at all.
  renameSync(unfinished, path);
}
