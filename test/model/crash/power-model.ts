import { assert, must } from "../../../src/base/assert.ts";
import {
  type Change,
  type Image,
  type NodeId,
  nodesOf,
  ROOT,
  type Slot,
  type Sync,
  type TraceEvent,
} from "./trace.ts";
import { contentNumber, keyOf, nameSetNumber } from "./image.ts";

/*
 * A model of the disk states that a power loss can leave. It assumes only what ext4, XFS and btrfs
 * guarantee in all their modes. README.md justifies each assumption.
 */

export const PAGE_BYTES = 4096;
const NO_BYTES = Buffer.alloc(0);

/** A value and the trace position at which it was set. -1 means that it was in the base image. */
interface Version<T> {
  readonly at: number;
  readonly value: T;
}

/**
 * The versions of a page or file length, oldest first. The first is durable; the others may or may
 * not survive.
 */
type Versions<T> = Version<T>[];

interface FileState {
  readonly lengths: Versions<number>;
  /** The versions of each page, by page number. Pages are zero-padded past the end of the file. */
  readonly pages: Map<number, Versions<Buffer>>;
  /**
   * Number of fsyncs so far. It is part of the content cache keys, because an fsync changes the
   * durable versions.
   */
  syncCount: number;
  /** The end positions of the writes that no successful fsync has covered yet. */
  writeEnds: Version<number>[];
}

/** An unsynced create, rename or delete of a directory entry. */
export interface NameChange {
  readonly at: number;
  readonly node: NodeId;
  /** The directory entries that the change sets or clears. They survive atomically. */
  readonly sets: readonly { readonly slot: Slot; readonly node: NodeId | null }[];
}

/** All changes that are not durable yet. A Choice refers to them by index. */
export interface Pending {
  readonly names: readonly NameChange[];
  readonly files: readonly PendingFile[];
  /** Returns the directory tree in which exactly the flagged name changes survived. */
  readonly treeOf: (names: readonly boolean[]) => Tree;
  /** Returns the `contentNumber` of the file content that results from a choice. */
  readonly contentOf: (file: PendingFile, choice: FileChoice, tear: Tear | null) => number;
}

/** The directories and files that exist after a crash. */
export interface Tree {
  readonly directories: readonly string[];
  /** The files, sorted by path. */
  readonly files: readonly { readonly path: string; readonly node: NodeId }[];
  readonly nodes: ReadonlySet<NodeId>;
  /** A string that is equal for trees with the same paths and nodes. */
  readonly identity: string;
  /** The `nameSetNumber` of the tree's paths. */
  readonly nameSet: number;
}

/** A file with unsynced changes: the versions of its length and of its dirty pages. */
export interface PendingFile {
  readonly node: NodeId;
  readonly lengths: readonly Version<number>[];
  readonly pages: readonly {
    readonly page: number;
    readonly versions: readonly Version<Buffer>[];
  }[];
}

/**
 * Selects which pending changes survive a power loss. A valid choice includes the prerequisites of
 * each name change.
 */
export interface Choice {
  readonly names: readonly boolean[];
  readonly files: readonly FileChoice[];
  readonly tear: Tear | null;
}

/** The index of the surviving version of a file's length and of each of its dirty pages. */
export interface FileChoice {
  readonly length: number;
  readonly pages: readonly number[];
}

/** A torn page write: the page has new bytes before `byte` and old bytes from there on. */
export interface Tear {
  readonly file: number;
  readonly page: number;
  readonly byte: number;
  /** Whether the rest of the torn sector holds garbage in place of the bytes being written. */
  readonly isGarbled: boolean;
}

const SECTOR_BYTES = 512;

/**
 * Replays a trace and tracks, after each event, which data is durable and which may or may not
 * survive a power loss.
 */
export class PowerModel {
  readonly #files = new Map<NodeId, FileState>();
  readonly #directories = new Map<NodeId, Map<string, NodeId>>([[ROOT, new Map()]]);
  #names: NameChange[] = [];
  readonly #contents = new Map<string, Buffer>();
  /**
   * Content numbers of torn contents. There are too many to keep their bytes, which are rebuilt on
   * demand.
   */
  readonly #tornContents = new Map<string, number>();
  /** Content numbers by file choice, since many choices share their FileChoice objects. */
  readonly #known = new WeakMap<FileChoice, Map<Tear | null, number>>();
  /** Cached trees, keyed by the surviving name changes. */
  readonly #trees = new Map<string, Tree>();
  /** The trace position of the last failed fsync of each file or directory. */
  readonly #failed = new Map<NodeId, number>();

  constructor(base: Image) {
    const nodeOfPath = new Map<string, NodeId>([["", ROOT]]);
    for (const { path, node, content } of nodesOf(base)) {
      nodeOfPath.set(path, node);
      const at = path.lastIndexOf("/");
      const parent = must(nodeOfPath.get(path.slice(0, at)), "a parent must precede its children");
      must(this.#directories.get(parent), "the parent must be a directory").set(
        path.slice(at + 1),
        node,
      );
      if (content === null) this.#directories.set(node, new Map());
      else this.#files.set(node, durableFile(content));
    }
  }

  apply(event: TraceEvent, at: number): void {
    switch (event.kind) {
      case "fact":
        return;
      case "datasync":
        this.#datasync(event);
        return;
      case "syncDir":
        if (!this.#failed.has(event.node)) this.#syncDir(event);
        return;
      case "failed-sync":
        this.#failed.set(event.node, at);
        return;
      default:
        this.#change(event, at);
    }
  }

  get pending(): Pending {
    const files: PendingFile[] = [];
    const named = this.#namedNodes();
    for (const [node, { lengths, pages }] of this.#files) {
      if (!named.has(node)) continue;
      const dirty = [...pages].filter(([, versions]) => versions.length > 1);
      if (lengths.length === 1 && dirty.length === 0) continue;
      files.push({ node, lengths, pages: dirty.map(([page, versions]) => ({ page, versions })) });
    }
    const names = this.#names;
    const trees = new WeakMap<readonly boolean[], Tree>();
    const treeOf = (chosen: readonly boolean[]): Tree => {
      const tree = trees.get(chosen) ?? this.#treeOf(names.filter((_, at) => chosen[at] === true));
      trees.set(chosen, tree);
      return tree;
    };
    return { names, files, treeOf, contentOf: (...chosen) => this.#contentOf(...chosen) };
  }

  /** Returns all nodes that a durable or pending directory entry refers to. */
  #namedNodes(): ReadonlySet<NodeId | null> {
    const entries = [...this.#directories.values()].flatMap((names) => [...names.values()]);
    const changed = this.#names.flatMap(({ sets }) => sets.map(({ node }) => node));
    return new Set([...entries, ...changed]);
  }

  /**
   * Returns the key (see image.ts) of the image that `choice` leaves, without building the image.
   */
  key(pending: Pending, { names, files: choices, tear }: Choice): string {
    const { files, nameSet } = pending.treeOf(names);
    const numbers = new Map<NodeId, number>();
    for (const [index, file] of pending.files.entries()) {
      const choice = must(choices[index], "each pending file must have a choice");
      const ownTear = tear?.file === index ? tear : null;
      numbers.set(file.node, this.#contentOf(file, choice, ownTear));
    }
    return keyOf(
      nameSet,
      files.map(({ node }) => numbers.get(node) ?? contentNumber(this.#durableContent(node))),
    );
  }

  /** Builds the disk image that `choice` leaves. */
  image(pending: Pending, choice: Choice): Image {
    const { directories, files } = pending.treeOf(choice.names);
    const indexes = new Map(pending.files.map(({ node }, index) => [node, index]));
    const contentOf = (node: NodeId): Buffer => {
      const index = indexes.get(node);
      if (index === undefined) return this.#durableContent(node);
      const file = must(pending.files[index], "the file index must be in range");
      const chosen = must(choice.files[index], "each pending file must have a choice");
      return this.#content(file, chosen, choice.tear?.file === index ? choice.tear : null);
    };
    const contents = files.map(({ path, node }) => [path, contentOf(node)] as const);
    return { files: new Map(contents), directories };
  }

  /** Returns the page cache contents if the process crashes after `byteCount` bytes of a write. */
  imageDuring(write: Extract<Change, { readonly kind: "write" }>, byteCount: number): Image {
    const { pending } = this;
    const image = this.image(pending, newestOf(pending));
    const path = this.#pathIn(pending, write.node);
    const before = path === null ? undefined : image.files.get(path);
    if (path === null || before === undefined) return image;
    const length = Math.max(before.length, write.position + byteCount);
    const content = Buffer.alloc(length);
    before.copy(content);
    write.bytes.copy(content, write.position, 0, byteCount);
    return { ...image, files: new Map(image.files).set(path, content) };
  }

  #change(change: Change, at: number): void {
    switch (change.kind) {
      case "write":
        this.#write(must(this.#files.get(change.node), "a write must target a file"), change, at);
        return;
      case "truncate":
        this.#truncate(
          must(this.#files.get(change.node), "a truncation must target a file"),
          change.length,
          at,
        );
        return;
      case "link": {
        const { node, to } = change;
        if (change.isDirectory) this.#directories.set(node, new Map());
        else this.#files.set(node, durableFile(NO_BYTES));
        this.#names.push({ at, node, sets: [{ slot: to, node }] });
        return;
      }
      case "move": {
        const { node, from, to } = change;
        const sets = [
          { slot: from, node: null },
          { slot: to, node },
        ];
        this.#names.push({ at, node, sets });
        return;
      }
      case "unlink":
        this.#names.push({
          at,
          node: change.node,
          sets: [{ slot: change.from, node: null }],
        });
    }
  }

  #write(file: FileState, { position, bytes }: { position: number; bytes: Buffer }, at: number) {
    const end = position + bytes.length;
    for (let page = Math.floor(position / PAGE_BYTES); page * PAGE_BYTES < end; page += 1) {
      const versions = versionsOf(file, page);
      const start = page * PAGE_BYTES;
      const value = Buffer.from(latest(versions));
      bytes.copy(value, Math.max(0, position - start), Math.max(0, start - position));
      versions.push({ at, value });
    }
    file.writeEnds.push({ at, value: end });
    const { lengths } = file;
    // A write that ends at an unsynced length dirties that length again.
    const isRepeated = end === latest(lengths) && lengths.length > 1;
    if (end > latest(lengths) || isRepeated) lengths.push({ at, value: end });
  }

  #truncate(file: FileState, length: number, at: number): void {
    if (length === latest(file.lengths)) return;
    for (const [page, versions] of file.pages) {
      const keptBytes = Math.max(0, length - page * PAGE_BYTES);
      if (keptBytes >= PAGE_BYTES) continue;
      const value = Buffer.alloc(PAGE_BYTES);
      latest(versions).copy(value, 0, 0, keptBytes);
      versions.push({ at, value });
    }
    file.lengths.push({ at, value: length });
  }

  #datasync({ node, coveredEvents }: Sync): void {
    const file = must(this.#files.get(node), "a datasync must target a file");
    file.syncCount += 1;
    const lostBefore = this.#failed.get(node) ?? 0;
    settleWriteEnds(file, coveredEvents, lostBefore);
    settle(file.lengths, coveredEvents, lostBefore);
    for (const versions of file.pages.values()) settle(versions, coveredEvents, lostBefore);
  }

  #syncDir({ node, coveredEvents }: Sync): void {
    const isDurable = new Set<NameChange>();
    for (const change of this.#names.toReversed()) {
      if (change.at >= coveredEvents) continue;
      const isOwn = change.sets.some(({ slot }) => slot.directory === node);
      const isNeeded = [...isDurable].some((later) => dependsOn(later, change));
      if (isOwn || isNeeded) isDurable.add(change);
    }
    for (const change of this.#names) {
      if (isDurable.has(change)) applyTo(this.#directories, change);
    }
    this.#names = this.#names.filter((change) => !isDurable.has(change));
    this.#trees.clear();
  }

  #treeOf(changes: readonly NameChange[]): Tree {
    const key = changes.map(({ at }) => at).join();
    const tree = this.#trees.get(key) ?? this.#tree(changes);
    this.#trees.set(key, tree);
    return tree;
  }

  #tree(changes: readonly NameChange[]): Tree {
    const names = new Map([...this.#directories].map(([id, entries]) => [id, new Map(entries)]));
    for (const change of changes) applyTo(names, change);
    const files: { path: string; node: NodeId }[] = [];
    const directories: string[] = [];
    const visit = (directory: NodeId, path: string): void => {
      for (const [name, node] of names.get(directory) ?? []) {
        const childPath = `${path}/${name}`;
        if (this.#directories.has(node)) {
          directories.push(childPath);
          visit(node, childPath);
        } else {
          files.push({ path: childPath, node });
        }
      }
    };
    visit(ROOT, "");
    files.sort((a, b) => (a.path < b.path ? -1 : 1));
    const nodes = new Set(files.map(({ node }) => node));
    const identity = [...files.map(({ path, node }) => `${path}=${node}`), ...directories]
      .sort()
      .join();
    const nameSet = nameSetNumber(
      directories,
      files.map(({ path }) => path),
    );
    return { directories, files, nodes, identity, nameSet };
  }

  /** Returns the current path of a file as the process sees it, or null if it has none. */
  #pathIn(pending: Pending, node: NodeId): string | null {
    const { files } = pending.treeOf(newestOf(pending).names);
    return files.find((file) => file.node === node)?.path ?? null;
  }

  #contentOf(file: PendingFile, choice: FileChoice, tear: Tear | null): number {
    let known = this.#known.get(choice);
    if (known === undefined) this.#known.set(choice, (known = new Map<Tear | null, number>()));
    const number = known.get(tear) ?? this.#numberOf(file, choice, tear);
    known.set(tear, number);
    return number;
  }

  #numberOf(file: PendingFile, choice: FileChoice, tear: Tear | null): number {
    if (tear === null) return contentNumber(this.#content(file, choice, null));
    const key = `${this.#contentKey(file, choice)} ${tearKey(file, tear)}`;
    const number = this.#tornContents.get(key) ?? contentNumber(this.#content(file, choice, tear));
    this.#tornContents.set(key, number);
    return number;
  }

  #content(file: PendingFile, choice: FileChoice, tear: Tear | null): Buffer {
    const key = this.#contentKey(file, choice);
    const cached = tear === null ? this.#contents.get(key) : undefined;
    if (cached !== undefined) return cached;
    const state = this.#state(file.node);
    const pages = new Map(file.pages.map(({ page }, at) => [page, choice.pages[at] ?? 0]));
    const content = contentAt(state, choice.length, (page) => pages.get(page) ?? 0);
    if (tear === null) this.#contents.set(key, content);
    else tearPage(content, file, choice, tear);
    return content;
  }

  /** Returns the content of a file that has no pending changes. */
  #durableContent(node: NodeId): Buffer {
    const state = this.#state(node);
    const key = `${node} ${state.syncCount}`;
    const content = this.#contents.get(key) ?? contentAt(state, 0, () => 0);
    this.#contents.set(key, content);
    return content;
  }

  #state(node: NodeId): FileState {
    return must(this.#files.get(node), "the node must be a file");
  }

  /** Returns a cache key that identifies the chosen versions of a file. */
  #contentKey({ node, lengths, pages }: PendingFile, chosen: FileChoice): string {
    const versions = pages.map(
      ({ page, versions: of }, index) => `${page}:${of[chosen.pages[index] ?? 0]?.at}`,
    );
    const { syncCount } = this.#state(node);
    return `${node} ${syncCount} ${lengths[chosen.length]?.at} ${versions.join(" ")}`;
  }
}

function contentAt(state: FileState, length: number, versionOf: (page: number) => number): Buffer {
  const { value } = must(state.lengths[length], "the length version must exist");
  const content = Buffer.alloc(value);
  for (const [page, versions] of state.pages) {
    versions[versionOf(page)]?.value.copy(content, page * PAGE_BYTES);
  }
  return content;
}

function tearKey({ pages }: PendingFile, { page, byte, isGarbled }: Tear): string {
  return `${pages[page]?.page} ${byte} ${isGarbled}`;
}

/** Returns the choice in which all pending changes survive. */
export function newestOf({ names, files }: Pending): Choice {
  return {
    names: names.map(() => true),
    files: files.map(({ lengths, pages }) => ({
      length: lengths.length - 1,
      pages: pages.map(({ versions }) => versions.length - 1),
    })),
    tear: null,
  };
}

/** Whether `later` can be durable only if `earlier` is. */
export function dependsOn(later: NameChange, earlier: NameChange): boolean {
  if (later.node === earlier.node) return true;
  return later.sets.some(({ slot, node }) =>
    earlier.sets.some((set) => {
      // A directory can be removed only after its entries.
      const isRemoval = later.sets.length === 1 && node === null;
      if (isRemoval && set.slot.directory === later.node) return true;
      if (set.slot.directory !== slot.directory) return false;
      return set.slot.name === slot.name;
    }),
  );
}

function tearPage(content: Buffer, file: PendingFile, chosen: FileChoice, tear: Tear): void {
  const versions = must(file.pages[tear.page], "a torn page must be dirty");
  const index = chosen.pages[tear.page] ?? 0;
  assert(index > 0, "a torn page must have an older version");
  const older = must(versions.versions[index - 1], "the older version must exist").value;
  const newer = must(versions.versions[index], "the newer version must exist").value;
  const start = versions.page * PAGE_BYTES;
  const sectorEnd = (Math.floor(tear.byte / SECTOR_BYTES) + 1) * SECTOR_BYTES;
  for (let at = tear.byte; at < PAGE_BYTES && start + at < content.length; at += 1) {
    const isWritten = newer[at] !== older[at];
    const isGarbage = tear.isGarbled && at < sectorEnd && isWritten;
    content[start + at] = isGarbage ? (newer[at] ?? 0) ^ 0xa5 : (older[at] ?? 0);
  }
}

function durableFile(content: Buffer): FileState {
  const pages = new Map<number, Versions<Buffer>>();
  for (let page = 0; page * PAGE_BYTES < content.length; page += 1) {
    const value = Buffer.alloc(PAGE_BYTES);
    content.copy(value, 0, page * PAGE_BYTES);
    pages.set(page, [{ at: -1, value }]);
  }
  return { lengths: [{ at: -1, value: content.length }], pages, syncCount: 0, writeEnds: [] };
}

function versionsOf(file: FileState, page: number): Versions<Buffer> {
  let versions = file.pages.get(page);
  if (versions === undefined) {
    versions = [{ at: -1, value: Buffer.alloc(PAGE_BYTES) }];
    file.pages.set(page, versions);
  }
  return versions;
}

function latest<T>(versions: Versions<T>): T {
  return must(versions.at(-1), "at least one version must exist").value;
}

/**
 * Applies an fsync: the newest version that it covers becomes the durable one. A version written
 * before a failed fsync (`lostBefore`) is excluded, because the kernel has marked it clean and
 * persists it only if it is written again.
 */
function settle<T>(versions: Versions<T>, coveredEvents: number, lostBefore = 0): void {
  const index = versions.findLastIndex(({ at }) => at < coveredEvents);
  if (index > 0 && (versions[index]?.at ?? 0) >= lostBefore) versions.splice(0, index);
}

/**
 * Makes the file durably long enough for the writes that an fsync covers. This matters only after a
 * failed fsync, if just the first part of the lost data has been written again.
 */
function settleWriteEnds(file: FileState, coveredEvents: number, lostBefore: number): void {
  for (const write of file.writeEnds) {
    if (write.at < lostBefore || write.at >= coveredEvents) continue;
    for (const [index, { at, value }] of file.lengths.entries()) {
      if (at < write.at && value < write.value) file.lengths[index] = { at, value: write.value };
    }
  }
  file.writeEnds = file.writeEnds.filter(({ at }) => at >= coveredEvents);
}

function applyTo(directories: Map<NodeId, Map<string, NodeId>>, { sets }: NameChange): void {
  for (const { slot, node } of sets) {
    const names = must(directories.get(slot.directory), "a slot must be in a known directory");
    if (node === null) names.delete(slot.name);
    else names.set(slot.name, node);
  }
}
