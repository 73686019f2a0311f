import type { NewFaultRule } from "../../storage/disk/fault-rules.ts";

/** Disk fault rules for a full disk: creating and writing files fail with ENOSPC. */
export const DISK_FULL: readonly NewFaultRule[] = [
  {
    operations: ["create", "writev"],
    times: Infinity,
    fault: { kind: "error", code: "ENOSPC" },
  },
];

/** Disk fault rules for a failing disk: every fsync fails with EIO. */
export const FSYNC_FAILS: readonly NewFaultRule[] = [
  { operations: ["datasync"], times: Infinity, fault: { kind: "error", code: "EIO" } },
];
