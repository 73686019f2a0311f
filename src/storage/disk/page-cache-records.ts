import { must } from "../../base/assert.ts";
import type { NameStep } from "./name-tree.ts";
import type { FileIdentity } from "./sync-files.ts";

/**
 * Prefix of the files that hold a log directory's emulated page cache. Removing them while no
 * process uses the directory is a power loss.
 */
export const PAGE_CACHE_PREFIX = ".page-cache";

/** The ID of the log directory itself. */
export const ROOT_ID = 0;

/** A directory entry. `directory` is a node ID. */
export interface SavedSlot {
  readonly directory: number;
  readonly name: string;
}

/** A NameChange whose nodes are replaced by their IDs. */
export type SavedChange = { readonly id: number; readonly node: number } & (
  | { readonly kind: "link"; readonly to: SavedSlot; readonly isDirectory: boolean }
  | {
      readonly kind: "move";
      readonly from: SavedSlot;
      readonly to: SavedSlot;
      readonly replaced: number | null;
    }
  | { readonly kind: "unlink"; readonly from: SavedSlot }
);

/** A change to a file's contents. `layer` is the number of the Layer that holds it. */
export type SavedEdit = { readonly node: number; readonly layer: number } & (
  | { readonly kind: "write"; readonly position: number }
  | { readonly kind: "truncate"; readonly length: number }
);

/** One record of a page cache file. Only a `write` record has a payload. */
export type PageCacheRecord =
  /** The first record. `bootId` identifies the boot of the machine that wrote the file. */
  | { readonly kind: "header"; readonly bootId: string | null }
  /** The node is at this location on the inner disk. */
  | { readonly kind: "located"; readonly node: number; readonly location: SavedSlot }
  /** The node's identity on the inner disk. It has no version while the file is being flushed. */
  | { readonly kind: "identified"; readonly node: number; readonly identity: FileIdentity }
  | SavedChange
  /** The change is about to be applied to the inner disk. The step's paths are relative. */
  | { readonly kind: "committing"; readonly change: number; readonly step: NameStep }
  | { readonly kind: "committed"; readonly change: number }
  | SavedEdit
  /** The file's layers up to and including this one are on the inner disk. */
  | { readonly kind: "flushed"; readonly node: number; readonly layer: number };

/** The lengths of a record's JSON text and of its payload, as two 32-bit integers. */
const PREFIX_BYTES = 8;

export function encodeRecord(
  record: PageCacheRecord,
  payload: readonly Uint8Array[] = [],
): Uint8Array[] {
  const json = JSON.stringify(record);
  const head = Buffer.allocUnsafe(PREFIX_BYTES + Buffer.byteLength(json));
  head.writeUInt32BE(head.write(json, PREFIX_BYTES), 0);
  head.writeUInt32BE(byteLengthOf(payload), 4);
  return [head, ...payload];
}

export function byteLengthOf(buffers: readonly Uint8Array[]): number {
  return buffers.reduce((sum, { length }) => sum + length, 0);
}

/** The unsynced state that a page cache file describes. */
export class SavedPageCache {
  /** The locations of the nodes that exist on the inner disk, by node ID. */
  readonly locations = new Map<number, SavedSlot>();
  /** The last known identities of the nodes on the inner disk, by node ID. */
  readonly identities = new Map<number, FileIdentity>();
  /** The directory changes that are not on the inner disk, oldest first, by change ID. */
  readonly changes = new Map<number, SavedChange>();
  /** The file changes that are not known to be on the inner disk, oldest first, by node ID. */
  readonly edits = new Map<number, { readonly edit: SavedEdit; readonly payload: Buffer }[]>();
  /** The change that was being committed at the crash. Only the inner disk shows whether it was. */
  inDoubt: { readonly change: number; readonly step: NameStep } | null = null;

  /**
   * Replays a page cache file. An incomplete last record is ignored, because its operation never
   * completed. Returns null if the machine has rebooted since, which is a real power loss: the file
   * is never fsynced, so it may be older than the data that it would overwrite. Throws SyntaxError.
   */
  static parse(bytes: Buffer, bootId: string | null): SavedPageCache | null {
    const saved = new SavedPageCache();
    let at = 0;
    while (at + PREFIX_BYTES <= bytes.length) {
      const payloadAt = at + PREFIX_BYTES + bytes.readUInt32BE(at);
      const end = payloadAt + bytes.readUInt32BE(at + 4);
      if (end > bytes.length) break;
      // Only `encodeRecord` writes these files, so valid JSON is a valid record.
      const record = JSON.parse(
        bytes.toString("utf8", at + PREFIX_BYTES, payloadAt),
      ) as PageCacheRecord;
      if (record.kind !== "header") saved.#apply(record, bytes.subarray(payloadAt, end));
      else if (record.bootId !== bootId) return null;
      at = end;
    }
    // A file gets its name only once it has a header, so a reboot is the only way to lose that.
    return at === 0 ? null : saved;
  }

  /** Notes that a change is on the inner disk, like `NameTree.settle`. */
  settle(changeId: number): void {
    const change = must(this.changes.get(changeId), "A committed change was recorded before");
    this.changes.delete(changeId);
    this.inDoubt = null;
    if (change.kind === "move" && change.replaced !== null) this.locations.delete(change.replaced);
    if (change.kind === "unlink") this.locations.delete(change.node);
    else this.locations.set(change.node, change.to);
  }

  #apply(record: Exclude<PageCacheRecord, { kind: "header" }>, payload: Buffer): void {
    switch (record.kind) {
      case "located":
        this.locations.set(record.node, record.location);
        return;
      case "identified":
        this.identities.set(record.node, record.identity);
        return;
      case "link":
      case "move":
      case "unlink":
        this.changes.set(record.id, record);
        return;
      case "committing":
        // Commits run one at a time. If the previous one has no `committed` record, it failed.
        this.inDoubt = record;
        return;
      case "committed":
        this.settle(record.change);
        return;
      case "write":
      case "truncate":
        this.#editsOf(record.node).push({ edit: record, payload });
        return;
      case "flushed": {
        const rest = this.#editsOf(record.node).filter(({ edit }) => edit.layer > record.layer);
        this.edits.set(record.node, rest);
      }
    }
  }

  #editsOf(node: number) {
    const edits = this.edits.get(node) ?? [];
    this.edits.set(node, edits);
    return edits;
  }
}
