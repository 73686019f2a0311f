import type { Fact } from "./history.ts";

/**
 * Identifies a file or directory independently of its name, like an inode number. The root is 0.
 */
export type NodeId = number;
export const ROOT: NodeId = 0;

/** A directory entry: a name within a directory. */
export interface Slot {
  readonly directory: NodeId;
  readonly name: string;
}

/** One file system change, at the time it reaches the page cache. */
export type Change =
  | {
      readonly kind: "link";
      readonly node: NodeId;
      readonly isDirectory: boolean;
      readonly to: Slot;
    }
  | { readonly kind: "move"; readonly node: NodeId; readonly from: Slot; readonly to: Slot }
  | { readonly kind: "unlink"; readonly node: NodeId; readonly from: Slot }
  | {
      readonly kind: "write";
      readonly node: NodeId;
      readonly position: number;
      readonly bytes: Buffer;
    }
  | { readonly kind: "truncate"; readonly node: NodeId; readonly length: number };

/**
 * A completed fsync. It makes the node's changes among the first `coveredEvents` events durable.
 */
export interface Sync {
  readonly kind: "datasync" | "syncDir";
  readonly node: NodeId;
  readonly coveredEvents: number;
}

/** A failed fsync. The kernel may have dropped the dirty data, and reports the error only once. */
export interface FailedSync {
  readonly kind: "failed-sync";
  readonly node: NodeId;
}

/**
 * One entry of a trace: a file system change, an fsync, or a fact about what the storage layer
 * guaranteed.
 */
export type TraceEvent = (
  | Change
  | Sync
  | FailedSync
  | { readonly kind: "fact"; readonly fact: Fact }
) & {
  /** Describes the path and call site, for error messages. */
  readonly where: () => string;
};

/** The full contents of a disk, by path. */
export interface Image {
  readonly files: ReadonlyMap<string, Buffer>;
  readonly directories: readonly string[];
}

export interface Trace {
  readonly base: Image;
  readonly events: readonly TraceEvent[];
}

export const EMPTY_IMAGE: Image = { files: new Map(), directories: [] };

/**
 * Numbers the files and directories of a base image in path order, so that the recorder and the
 * model use the same ids.
 */
export function nodesOf(image: Image): { path: string; node: NodeId; content: Buffer | null }[] {
  const paths = [...image.directories, ...image.files.keys()].sort();
  return paths.map((path, index) => ({
    path,
    node: index + 1,
    content: image.files.get(path) ?? null,
  }));
}
