import { randomBelow, type Random } from "../../base/random.ts";
import { type FileLayers, type Layer, pagesOf } from "../../storage/disk/file-layers.ts";
import { dependenciesOf, type NameChange, type TreeNode } from "../../storage/disk/name-tree.ts";

/** The sector size, which bounds the garbage that a torn write leaves. */
const SECTOR_BYTES = 512;

/** The possible outcomes of a power loss for one file's unsynced bytes. See `surviveBytes`. */
export const SURVIVALS = ["none", "whole", "prefix", "pages", "torn", "zeros"] as const;
export type Survival = (typeof SURVIVALS)[number];

/** Synchronous access to a file on durable storage, used to apply a power loss. */
export interface DurableFile {
  readonly length: number;
  writeNow(buffers: readonly Uint8Array[], position: number): void;
  truncateNow(length: number): void;
}

/**
 * Applies a power loss to one file: chooses an outcome at random and writes the surviving unsynced
 * changes to durable storage. Returns the outcome, or null if the file is clean.
 * - none: everything since the last fsync is lost.
 * - whole: the kernel had written everything back.
 * - prefix: the data survives up to a random byte.
 * - pages: random pages survive, with zeros or old bytes between them.
 * - torn: a prefix survives, followed by garbage in its last sector.
 * - zeros: the new length survives, but the new bytes read as zeros.
 */
export function surviveBytes(
  layers: FileLayers,
  durable: DurableFile,
  random: Random,
): Survival | null {
  if (!layers.isDirty) return null;
  const survival = SURVIVALS[randomBelow(random, SURVIVALS.length)] ?? "none";
  if (survival === "none") return survival;
  const start = durable.length;
  for (const layer of layers.layers) {
    applyLayer(layer, durable, () => isWritten(survival, random));
  }
  const survivingLength =
    durable.length <= start
      ? durable.length
      : start + randomBelow(random, durable.length - start + 1);
  if (survival === "prefix") durable.truncateNow(survivingLength);
  if (survival === "torn") tear(durable, survivingLength, random);
  return survival;
}

/**
 * Chooses which unsynced directory changes (create, rename, remove) survive a power loss: a prefix
 * of each directory's changes, and never a change without those that it depends on.
 */
export function survivingNames<T>(
  journal: readonly NameChange<T>[],
  random: Random,
): NameChange<T>[] {
  const lostInHundred = [0, 10, 50, 100][randomBelow(random, 4)] ?? 100;
  const stopped = new Set<TreeNode<T>>();
  return journal.filter((change) => {
    const directories = dependenciesOf(change);
    const isLost =
      directories.some((one) => stopped.has(one)) || randomBelow(random, 100) < lostInHundred;
    if (isLost) for (const one of directories) stopped.add(one);
    return !isLost;
  });
}

function applyLayer(layer: Layer, durable: DurableFile, survives: () => boolean): void {
  if (layer.cutTo < durable.length) durable.truncateNow(layer.cutTo);
  for (const { position, bytes } of pagesOf(layer)) {
    if (survives()) durable.writeNow([bytes], position);
  }
  if (durable.length < layer.length) durable.truncateNow(layer.length);
}

/** Decides whether one page reaches durable storage, given the file's outcome. */
function isWritten(survival: Survival, random: Random): boolean {
  if (survival === "pages") return randomBelow(random, 2) === 1;
  return survival !== "zeros";
}

function tear(durable: DurableFile, at: number, random: Random): void {
  durable.truncateNow(at);
  const garbageBytes = Math.min(SECTOR_BYTES - (at % SECTOR_BYTES), 1 + randomBelow(random, 64));
  durable.writeNow([random.bytes(garbageBytes)], at);
}
