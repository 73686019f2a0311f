import { randomBelow, type Random } from "../../base/random.ts";
import { type FileLayers, type Layer, pagesOf } from "../../storage/disk/file-layers.ts";
import { dependenciesOf, type NameChange, type TreeNode } from "../../storage/disk/name-tree.ts";

/** The sector size, which bounds the garbage that a torn write leaves. */
const SECTOR_BYTES = 512;

/** The possible outcomes of a power loss for one file's unsynced bytes. See `surviveBytes`. */
export const SURVIVALS = ["none", "whole", "prefix", "pages", "torn", "zeros"] as const;
export type Survival = (typeof SURVIVALS)[number];

/** Synchronous access to a file on durable storage, used to apply a power loss. */
export interface PlatterFile {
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
  platter: PlatterFile,
  random: Random,
): Survival | null {
  if (!layers.isDirty) return null;
  const survival = SURVIVALS[randomBelow(random, SURVIVALS.length)] ?? "none";
  if (survival === "none") return survival;
  const start = platter.length;
  for (const layer of layers.layers) {
    applyLayer(layer, platter, () => isWritten(survival, random));
  }
  const cut =
    platter.length <= start
      ? platter.length
      : start + randomBelow(random, platter.length - start + 1);
  if (survival === "prefix") platter.truncateNow(cut);
  if (survival === "torn") tear(platter, cut, random);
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

function applyLayer(layer: Layer, platter: PlatterFile, survives: () => boolean): void {
  if (layer.cutTo < platter.length) platter.truncateNow(layer.cutTo);
  for (const { position, bytes } of pagesOf(layer)) {
    if (survives()) platter.writeNow([bytes], position);
  }
  if (platter.length < layer.length) platter.truncateNow(layer.length);
}

/** Decides whether one page reaches durable storage, given the file's outcome. */
function isWritten(survival: Survival, random: Random): boolean {
  if (survival === "pages") return randomBelow(random, 2) === 1;
  return survival !== "zeros";
}

function tear(platter: PlatterFile, at: number, random: Random): void {
  platter.truncateNow(at);
  const garbageBytes = Math.min(SECTOR_BYTES - (at % SECTOR_BYTES), 1 + randomBelow(random, 64));
  platter.writeNow([random.bytes(garbageBytes)], at);
}
