import { resolve } from "node:path";
import * as z from "zod";
import { DiskError } from "../../../base/disk.ts";
import { ClusterError, messageOf } from "../../../client/errors.ts";
import { lockDirectory } from "../../../kit/targets/directory-lock.ts";

const fullDiskError = z.object({ code: z.enum(["ENOSPC", "EDQUOT"]) });

/** Returns the option `report`, if it is valid. The other options need not be. */
export function reportDirectoryOf(options: unknown): string | undefined {
  return z.object({ report: z.string().min(1) }).safeParse(options).data?.report;
}

/**
 * Holds the lock of a report directory, if there is one, during `work`. Two runs in one directory would audit each
 * other's evidence. Rejects with INVALID_ARGUMENT if the directory is in use or not writable, and with INVALID_STATE
 * if a disk fills up.
 */
export async function withReportDirectory<Result>(
  directory: string | undefined,
  work: () => Promise<Result>,
): Promise<Result> {
  if (directory === undefined) return await work();
  const lock = await lockDirectory(resolve(directory)).catch((cause: unknown) => {
    const message =
      cause instanceof DiskError && cause.code === "EBUSY"
        ? `The report directory ${directory} is in use by another Holdfast command. Wait for it to end, or choose another directory with --report.`
        : `Cannot write the report to ${directory} (${messageOf(cause)}). Choose another directory with --report.`;
    throw new ClusterError("INVALID_ARGUMENT", message, { cause });
  });
  try {
    return await work();
  } catch (cause) {
    if (!fullDiskError.safeParse(cause).success) throw cause;
    const message = `Cannot complete the report in ${directory}: a disk is full (${messageOf(cause)}). Free some space there and in the temporary directory, or choose another directory with --report.`;
    throw new ClusterError("INVALID_STATE", message, { cause });
  } finally {
    await lock.release();
  }
}
