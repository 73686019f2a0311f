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

/** The operations that each kind of disk fault can hit. */
export const OPERATIONS_BY_FAULT: Readonly<
  Record<"error" | "delay" | "shortWrite" | "flipBit", readonly DiskOperation[]>
> = {
  error: DISK_OPERATIONS,
  delay: DISK_OPERATIONS,
  shortWrite: ["writev"],
  flipBit: ["read", "writev"],
};

/** Whether a kind of fault can hit one of these operations. An empty list stands for all. */
export function canHit(
  kind: keyof typeof OPERATIONS_BY_FAULT,
  names: readonly DiskOperation[],
): boolean {
  return names.length === 0 || names.some((name) => OPERATIONS_BY_FAULT[kind].includes(name));
}
