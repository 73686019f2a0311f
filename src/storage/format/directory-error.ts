import { DiskError, isOutOfSpace, mayHaveLostWrites, NO_SPACE } from "../../base/disk.ts";

/** The reason why a log directory cannot be used. */
export type DirectoryErrorCode =
  | "LOCKED"
  | "LISTED_TWICE"
  | "OTHER_NODE"
  | "OTHER_CLUSTER"
  | "NO_CLUSTER_ID"
  | "NOT_WRITABLE"
  | "NO_SPACE"
  | "MISPLACED_METADATA_LOG"
  | "UNSUPPORTED_VERSION"
  | "CORRUPT_METADATA"
  | "JOURNAL_CONFLICT"
  | "PAGE_CACHE";

/**
 * Thrown when a log directory cannot be used. The message names the directory, the cause and the
 * remedy.
 */
export class DirectoryError extends Error {
  override readonly name = "DirectoryError";
  readonly code: DirectoryErrorCode;

  constructor(code: DirectoryErrorCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
  }

  /** Whether the disk is full or failing, as opposed to a wrong configuration or wrong contents. */
  get isDiskFailure(): boolean {
    return this.code === "NO_SPACE" || this.code === "NOT_WRITABLE";
  }

  /** Whether the directory may be opened again once its disk has space. */
  get awaitsSpace(): boolean {
    return this.cause instanceof DiskError && isOutOfSpace(this.cause);
  }
}

/**
 * Converts a DiskError raised while opening a log directory to a DirectoryError. Returns other
 * errors unchanged.
 */
export function asDirectoryError(directory: string, error: unknown): unknown {
  if (!(error instanceof DiskError)) return error;
  if (error.code === "EBUSY") {
    return new DirectoryError(
      "LOCKED",
      `log directory ${directory} is in use by another running broker: stop that broker, or set ` +
        "log.dirs to a different directory",
      { cause: error },
    );
  }
  if (error.code === "EDEADLK") {
    return new DirectoryError(
      "LISTED_TWICE",
      `log directory ${directory} is listed twice in log.dirs under different paths: remove one of them`,
      { cause: error },
    );
  }
  if (NO_SPACE.includes(error.code) && !mayHaveLostWrites(error)) {
    return new DirectoryError(
      "NO_SPACE",
      `log directory ${directory} cannot be opened because the disk is full (${error.message}): free up disk space`,
      { cause: error },
    );
  }
  const remedy =
    lockRemedyOf(error) ??
    `${error.code === "EIO" ? "check the disk" : "make it writable for this user"}, or set log.dirs to a different directory`;
  return new DirectoryError(
    "NOT_WRITABLE",
    `log directory ${directory} cannot be used (${error.message}): ${remedy}`,
    { cause: error },
  );
}

/** Returns the remedy if locking a directory has failed with EIO, and otherwise null. */
export function lockRemedyOf({ operation, code }: DiskError): string | null {
  if (operation !== "lock" || code !== "EIO") return null;
  return "check the disk, or use a named volume if it is a bind mount of Docker Desktop, which may reject the lock's Unix socket";
}
