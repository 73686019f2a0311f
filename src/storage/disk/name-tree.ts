import { assert, must } from "../../base/assert.ts";

/**
 * The location of a node on the inner disk: its parent directory and name. `directory` is null for
 * the root itself.
 */
export interface Location {
  readonly directory: TreeNode | null;
  readonly name: string;
}

/**
 * A file or directory, independent of its name, like an inode. `T` is the state attached to a file.
 */
export interface TreeNode<T = unknown> {
  /**
   * The node's type. It is "unknown" if the node was only seen in a directory listing and has not
   * been used yet.
   */
  kind: "unknown" | "file" | "directory";
  /** The node's location on the inner disk, or null if it does not exist there. */
  location: Location | null;
  /**
   * The directory's entries as the process sees them, or null until they are loaded from the inner
   * disk.
   */
  entries: Map<string, TreeNode<T>> | null;
  /** Whether the node still has a name that the process can see. */
  isLinked: boolean;
  payload: T | null;
}

/**
 * A creation, rename or removal that has not reached the inner disk yet. `atMs` is on the owner's
 * clock.
 */
export type NameChange<T> = { readonly atMs: number; readonly node: TreeNode<T> } & (
  | { readonly kind: "link"; readonly to: Slot<T> }
  | {
      readonly kind: "move";
      readonly from: Slot<T>;
      readonly to: Slot<T>;
      /** The node that previously had the destination name, if any. */
      readonly replaced: TreeNode<T> | null;
    }
  | {
      readonly kind: "unlink";
      readonly from: Slot<T>;
      /**
       * The directories removed by this change. Earlier changes inside them must be committed
       * first.
       */
      readonly below: readonly TreeNode<T>[];
    }
);

export interface Slot<T> {
  readonly directory: TreeNode<T>;
  readonly name: string;
}

/** The atomic operation that applies one NameChange to the inner disk. */
export type NameStep =
  | { readonly kind: "create-file"; readonly path: string }
  | { readonly kind: "create-directory"; readonly path: string }
  | { readonly kind: "rename"; readonly from: string; readonly to: string }
  | { readonly kind: "remove"; readonly path: string };

/**
 * Prefix of the temporary names for nodes that have data on the inner disk but no durable directory
 * entry yet.
 */
export const UNLINKED_PREFIX = ".unlinked-";

/**
 * The directory tree under one root as the process sees it, plus a journal of the changes that have
 * not reached the inner disk.
 *
 * A directory entry is durable only once its change is committed, and the changes to one directory
 * are committed in order. This class does no I/O: its owner applies the changes to the disk.
 */
export class NameTree<T> {
  readonly root: TreeNode<T>;
  readonly rootPath: string;
  #journal: NameChange<T>[] = [];
  #unlinkedCount = 0;
  readonly #claimedNames = new Set<string>();
  readonly #beforeChange: (change: NameChange<T>) => void;

  /** `beforeChange` is called before each change is made, and prevents it by throwing. */
  constructor(rootPath: string, beforeChange: (change: NameChange<T>) => void) {
    this.#beforeChange = beforeChange;
    this.rootPath = rootPath;
    this.root = {
      kind: "directory",
      location: { directory: null, name: "" },
      entries: null,
      isLinked: true,
      payload: null,
    };
  }

  get journal(): readonly NameChange<T>[] {
    return this.#journal;
  }

  /** Gives a new node its name, which must not exist yet. Returns the node. */
  link(node: TreeNode<T>, to: Slot<T>, atMs: number): TreeNode<T> {
    const entries = entriesOf(to.directory);
    assert(!entries.has(to.name), "Directory entry already exists");
    this.#record({ kind: "link", to, node, atMs });
    entries.set(to.name, node);
    node.isLinked = true;
    return node;
  }

  /** Renames a node. Returns the node that it replaced, which is now unlinked, or null. */
  move(from: Slot<T>, to: Slot<T>, atMs: number): TreeNode<T> | null {
    const node = must(entriesOf(from.directory).get(from.name), "Rename source does not exist");
    const replaced = entriesOf(to.directory).get(to.name) ?? null;
    if (replaced === node) return null;
    this.#record({ kind: "move", from, to, node, replaced, atMs });
    entriesOf(from.directory).delete(from.name);
    entriesOf(to.directory).set(to.name, node);
    if (replaced !== null) replaced.isLinked = false;
    return replaced;
  }

  /** Removes a directory entry. Returns the removed node and all its loaded descendants. */
  unlink(from: Slot<T>, atMs: number): TreeNode<T>[] {
    const node = must(
      entriesOf(from.directory).get(from.name),
      "Directory entry to remove does not exist",
    );
    const gone = [node, ...descendants(node)];
    const below = gone.filter(({ entries }) => entries !== null);
    this.#record({ kind: "unlink", from, node, below, atMs });
    entriesOf(from.directory).delete(from.name);
    for (const one of gone) one.isLinked = false;
    return gone;
  }

  /**
   * Returns, oldest first, the changes that an fsync of `directory` must commit: its own changes,
   * plus earlier changes in any other directory that shares a change with it, such as a rename.
   */
  changesFor(directory: TreeNode<T>): NameChange<T>[] {
    const touched = new Set<TreeNode<T>>([directory]);
    const isTouched = (one: TreeNode<T>): boolean => touched.has(one);
    const changes: NameChange<T>[] = [];
    for (let index = this.#journal.length - 1; index >= 0; index--) {
      const change = must(this.#journal[index], "Journal index is out of range");
      const directories = dependenciesOf(change);
      if (!directories.some(isTouched)) continue;
      for (const one of directories) touched.add(one);
      changes.push(change);
    }
    return changes.reverse();
  }

  /**
   * Returns the disk operation for a change. All changes that it depends on must be settled, and
   * its directories must exist on the inner disk.
   */
  stepFor(change: NameChange<T>): NameStep {
    switch (change.kind) {
      case "link": {
        const to = this.#slotPath(change.to);
        if (change.node.location !== null) {
          return { kind: "rename", from: this.pathOf(change.node), to };
        }
        return change.node.kind === "directory"
          ? { kind: "create-directory", path: to }
          : { kind: "create-file", path: to };
      }
      case "move":
        return {
          kind: "rename",
          from: this.#slotPath(change.from),
          to: this.#slotPath(change.to),
        };
      case "unlink":
        return { kind: "remove", path: this.#slotPath(change.from) };
    }
  }

  /** Removes a change from the journal once it has been applied to the inner disk. */
  settle(change: NameChange<T>): void {
    const index = this.#journal.indexOf(change);
    assert(index >= 0, "Change is not in the journal");
    this.#journal.splice(index, 1);
    if (change.kind === "move" && change.replaced !== null) change.replaced.location = null;
    change.node.location = change.kind === "unlink" ? null : change.to;
  }

  /**
   * Allocates a temporary location for a node that must be written before its directory entry is
   * durable.
   */
  temporaryLocation(): Location {
    this.#unlinkedCount += 1;
    return { directory: this.root, name: `${UNLINKED_PREFIX}${this.#unlinkedCount}` };
  }

  /** Returns a node without a name for a temporary location that a previous process allocated. */
  claimTemporary(name: string): TreeNode<T> {
    this.#claimedNames.add(name);
    this.#unlinkedCount = Math.max(this.#unlinkedCount, Number(name.slice(UNLINKED_PREFIX.length)));
    return { ...newNode<T>("unknown"), location: { directory: this.root, name } };
  }

  isClaimed(temporaryName: string): boolean {
    return this.#claimedNames.has(temporaryName);
  }

  /** Returns the node's path on the inner disk, or null if it does not exist there. */
  findPath(node: TreeNode): string | null {
    if (node.location === null) return null;
    return this.locationPath(node.location);
  }

  locationPath(location: Location): string | null {
    if (location.directory === null) return this.rootPath;
    const parentPath = this.findPath(location.directory);
    return parentPath === null ? null : `${parentPath}/${location.name}`;
  }

  pathOf(node: TreeNode): string {
    return must(this.findPath(node), "Node does not exist on the inner disk");
  }

  #record(change: NameChange<T>): void {
    this.#beforeChange(change);
    this.#journal.push(change);
  }

  #slotPath(slot: Slot<T>): string {
    return `${this.pathOf(slot.directory)}/${slot.name}`;
  }
}

/** Returns a node that has no name and does not exist on the inner disk. */
export function newNode<T>(kind: TreeNode["kind"]): TreeNode<T> {
  const entries = kind === "directory" ? new Map<string, TreeNode<T>>() : null;
  return { kind, location: null, entries, isLinked: false, payload: null };
}

/** Returns the directories whose entries the change modifies. */
export function directoriesOf<T>(change: NameChange<T>): TreeNode<T>[] {
  switch (change.kind) {
    case "link":
      return [change.to.directory];
    case "unlink":
      return [change.from.directory];
    case "move":
      return [change.from.directory, change.to.directory];
  }
}

/** Returns the directories whose earlier changes must be committed before this one. */
export function dependenciesOf<T>(change: NameChange<T>): TreeNode<T>[] {
  return change.kind === "unlink"
    ? [change.from.directory, ...change.below]
    : directoriesOf(change);
}

/** Returns the entries of a directory, which must already be loaded. */
export function entriesOf<T>(node: TreeNode<T>): Map<string, TreeNode<T>> {
  return must(node.entries, "Directory entries are not loaded");
}

/** Returns all loaded descendants of the node. */
function descendants<T>(node: TreeNode<T>): TreeNode<T>[] {
  if (node.entries === null) return [];
  return [...node.entries.values()].flatMap((child) => [child, ...descendants(child)]);
}

/**
 * Returns the path components from `root` to `path`, or null if `path` is outside `root`. Both must
 * be absolute.
 */
export function namesBelow(root: string, path: string): string[] | null {
  if (path === root) return [];
  return path.startsWith(`${root}/`) ? path.slice(root.length + 1).split("/") : null;
}
