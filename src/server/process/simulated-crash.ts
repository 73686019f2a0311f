import { closeSync, openSync, renameSync, unlinkSync, writevSync } from "node:fs";
import type { Logger } from "../../base/logger.ts";
import { skipBytes } from "../../base/vectors.ts";
import { PAGE_CACHE_FILE, pageCacheImage } from "../../storage/disk/page-cache-image.ts";
import type { VolatileDisk } from "../../storage/disk/volatile-disk.ts";
import { EXIT_CODES } from "./command-line.ts";

/** Max buffers in one writev call (IOV_MAX). */
const MAX_VECTORS = 1024;

/**
 * Simulates a process crash without a power loss. Saves the emulated page cache for the next
 * startup, as the kernel's cache would survive, and then kills the process (decision 0013).
 *
 * It is entirely synchronous, so no request makes progress once it has been called.
 */
export function crashKeepingPageCache(volatileDisk: VolatileDisk | null, logger: Logger): void {
  try {
    for (const root of volatileDisk?.roots ?? []) {
      const image = pageCacheImage(root);
      if (image.length > 0) writeAtomically(`${root.path}/${PAGE_CACHE_FILE}`, image);
    }
  } catch (error) {
    logger.fatal(
      { error },
      "Failed to save the emulated page cache; unsynced writes are lost, as in a power loss",
    );
    process.exit(EXIT_CODES.fatal);
  }
  process.kill(process.pid, "SIGKILL");
  // Reached only as PID 1 in a container, which cannot SIGKILL itself.
  process.exit(EXIT_CODES.fatal);
}

function writeAtomically(path: string, image: readonly Buffer[]): void {
  const temporaryPath = `${path}.new`;
  const descriptor = openSync(temporaryPath, "w");
  try {
    for (let index = 0; index < image.length; index += MAX_VECTORS) {
      let rest: readonly Uint8Array[] = image.slice(index, index + MAX_VECTORS);
      while (rest.length > 0) rest = skipBytes(rest, writevSync(descriptor, rest));
    }
  } catch (error) {
    // On a full disk, the partial file would occupy space that the next startup needs.
    unlinkSync(temporaryPath);
    throw error;
  } finally {
    closeSync(descriptor);
  }
  // The rename makes the file appear atomically.
  renameSync(temporaryPath, path);
}
