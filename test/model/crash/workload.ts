import type { Uuid } from "../../../src/base/ids.ts";
import type { NewRecord } from "../../../src/protocol/records/batch-builder.ts";
import type { LogConfig } from "../../../src/storage/segment/log-config.ts";
import { type Setup, SMALL_CONFIG } from "./node.ts";
import type { Image } from "./trace.ts";
import type { World } from "./world.ts";

/** A sequence of storage operations performed on a World. */
export type Script = (world: World) => Promise<void>;

/** A script whose crash states are explored, with its setup. */
export interface Workload {
  readonly name: string;
  /**
   * How the workload is explored (see README.md):
   * - "short": every crash state, and every crash state of the recovery from each.
   * - "long": sampled crash states, and sampled runs that continue after crashes.
   * - "fault": one disk call fails during the script.
   */
  readonly kind: "short" | "long" | "fault";
  readonly setup: Setup;
  /**
   * A script that runs first and whose writes are all durable when `script` begins. Without it the
   * disk starts empty.
   */
  readonly prepare?: Script;
  /** Corrupts the image that `prepare` left. */
  readonly corrupt?: (image: Image) => Image;
  /** The batch that `corrupt` corrupts. Reads may reject it until it is repaired. */
  readonly corruptBatch?: { readonly topicId: Uuid; readonly offset: number };
  readonly script: Script;
  /**
   * Set for a short workload with too many recoveries to explore each. Its recoveries are sampled
   * instead.
   */
  readonly hasManyRecoveries?: boolean;
  /** Max states per crash point of a recovery. Defaults to all of them. */
  readonly recoveryLimit?: number;
  /** Value size of the batches appended after a recovery. Defaults to 60. */
  readonly batchValueBytes?: number;
}

export const ONE_DIRECTORY: Setup = { logDirs: ["/data"], hasMetadata: false, configs: {} };

/** Returns a setup with one log directory, in which topic t has the given config. */
export function setupOf(config: Partial<LogConfig>): Setup {
  return { ...ONE_DIRECTORY, configs: { t: { ...SMALL_CONFIG, ...config } } };
}

/** Config overrides that make a log compact as soon as it has a dirty segment. */
export const COMPACTED: Partial<LogConfig> = {
  cleanupPolicy: { compacts: true, deletes: false },
  minCleanableDirtyRatio: 0,
  deleteRetentionMs: 0,
};

/** Returns one record whose value is padded to `bytes`. A negative size gives a tombstone. */
export function keyed(key: string, value: string, bytes: number): readonly NewRecord[] {
  const padded = Buffer.from(value.padEnd(Math.max(0, bytes), "."));
  return [{ key: Buffer.from(key), value: bytes < 0 ? null : padded }];
}
