import type { DiskOperation } from "../../base/disk-operations.ts";

/** The effect of a disk fault on a matching call. */
export type DiskFailure =
  /** The call fails with this errno name and has no effect. Default: EIO. */
  | { readonly kind: "error"; readonly code?: string | undefined }
  /** The call takes `ms` milliseconds longer. */
  | { readonly kind: "delay"; readonly ms: number }
  /** Only the first `bytes` are written, then the call fails. Default: 0 bytes and ENOSPC. */
  | {
      readonly kind: "shortWrite";
      readonly bytes?: number | undefined;
      readonly code?: string | undefined;
    }
  /** Flips one bit at this file position, by default in the middle of the call's data. */
  | {
      readonly kind: "flipBit";
      readonly position?: number | undefined;
      readonly bit?: number | undefined;
    };

/** A fault on a node's file system calls. It has the format of a rule in `holdfast.disk.faults`. */
export interface DiskFaultRule {
  readonly fault: DiskFailure;
  /** `shortWrite` can hit only `writev`, and `flipBit` also `read`. Default: any that the fault can hit. */
  readonly operation?: DiskOperation | readonly DiskOperation[] | undefined;
  /** A glob for the end of the file's path, such as `"orders-0/*.log"`. Default: any. */
  readonly path?: string | undefined;
  /** The number of matching calls that succeed first. Default: 0. */
  readonly after?: number | undefined;
  /** The number of calls that fail. Default: 1. */
  readonly times?: number | undefined;
  /** Whether all further calls fail, until the fault is removed. Excludes `times`. */
  readonly sticky?: boolean | undefined;
  /** Whether the broker's own calls fail (the default), or the device below its page cache. */
  readonly at?: "call" | "device" | undefined;
}
