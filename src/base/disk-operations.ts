/** The Disk and DiskFile operations that a disk fault can match. */
export const DISK_OPERATIONS = [
  "open",
  "create",
  "read",
  "writev",
  "datasync",
  "truncate",
  "size",
  "close",
  "rename",
  "remove",
  "mkdir",
  "list",
  "syncDir",
  "statfs",
  "lock",
] as const;

/**
 * A file system call that a disk fault can match. `"create"` is an `open` that creates the file.
 *
 * @useDeclaredType
 */
export type DiskOperation = (typeof DISK_OPERATIONS)[number];
