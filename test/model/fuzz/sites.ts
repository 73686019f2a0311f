import { must } from "../../../src/base/assert.ts";
import type { FieldPlan, StructPlan, TypePlan } from "../../../src/protocol/codec/plan.ts";
import { FIXED_BYTES } from "../../../src/protocol/codec/plan.ts";

/** The kind of field at a position in a message, which determines the mutations applied to it. */
export type SiteKind =
  | "number"
  | "bool"
  | "presence"
  | "length16"
  | "length32"
  | "lengthVarint"
  | "count32"
  | "countVarint"
  | "tagCount"
  | "tag"
  | "tagSize"
  | "content";

/** The position of one field in an encoded message. */
export interface Site {
  readonly kind: SiteKind;
  readonly start: number;
  readonly end: number;
  /** The value of a length or count, with the compact encoding's bias removed. -1 means null. */
  readonly value: number;
  /** For an array count, the byte range of the first element. */
  readonly element: { readonly start: number; readonly end: number } | null;
}

/**
 * Appends the sites of one encoded struct to `sites` and returns the struct's end position. The
 * bytes must be valid. The walk shares only the schema plan with the codecs under test, and no
 * code.
 */
export function findSites(bytes: Buffer, plan: StructPlan, start: number, sites: Site[]): number {
  return new Walker(bytes, start, sites).struct(plan);
}

class Walker {
  readonly #bytes: Buffer;
  readonly #sites: Site[];
  #position: number;

  constructor(bytes: Buffer, position: number, sites: Site[]) {
    this.#bytes = bytes;
    this.#position = position;
    this.#sites = sites;
  }

  struct(plan: StructPlan): number {
    for (const field of plan.ordinary) this.#field(field, false);
    if (plan.isFlexible) this.#tags(plan);
    return this.#position;
  }

  #tags(plan: StructPlan): void {
    for (let count = this.#varint("tagCount"); count > 0; count -= 1) {
      const tag = this.#varint("tag");
      const size = this.#varint("tagSize");
      const field = plan.tagged.find((one) => one.tag === tag);
      if (field === undefined) this.#content(size);
      else this.#field(field, true);
    }
  }

  #field(field: FieldPlan, isTagged: boolean): void {
    if (field.type.kind === "struct" && field.isNullable) {
      const marker = this.#bytes.readInt8(this.#position);
      this.#add("presence", 1);
      if (marker !== 1) {
        if (marker !== (isTagged ? 0 : -1)) throw new Error(`${field.path}: marker ${marker}`);
        return;
      }
    }
    this.#value(field.type);
  }

  #value(type: TypePlan): void {
    switch (type.kind) {
      case "struct":
        this.struct(type);
        return;
      case "array":
        this.#array(type.isCompact, type.element);
        return;
      case "string":
        this.#content(type.isCompact ? this.#compact("lengthVarint") : this.#length16());
        return;
      case "bytes":
        this.#content(type.isCompact ? this.#compact("lengthVarint") : this.#int32("length32"));
        return;
      default:
        this.#add(type.kind === "bool" ? "bool" : "number", FIXED_BYTES[type.kind]);
    }
  }

  #array(isCompact: boolean, element: TypePlan): void {
    const siteIndex = this.#sites.length;
    const count = isCompact ? this.#compact("countVarint") : this.#int32("count32");
    for (let i = 0; i < count; i += 1) {
      const start = this.#position;
      this.#value(element);
      if (i === 0) {
        const site = must(this.#sites[siteIndex], "the array count must have a site");
        const element = { start: small(start), end: small(this.#position) };
        this.#sites[siteIndex] = { ...site, element };
      }
    }
  }

  #length16(): number {
    const value = this.#bytes.readInt16BE(this.#position);
    this.#add("length16", 2, value);
    return value;
  }

  #int32(kind: SiteKind): number {
    const value = this.#bytes.readInt32BE(this.#position);
    this.#add(kind, 4, value);
    return value;
  }

  #compact(kind: SiteKind): number {
    return this.#varint(kind, 1) - 1;
  }

  #varint(kind: SiteKind, bias = 0): number {
    let value = 0;
    let sizeBytes = 0;
    for (;;) {
      const byte = this.#bytes.readUInt8(this.#position + sizeBytes);
      value += (byte & 0x7f) * 2 ** (7 * sizeBytes);
      sizeBytes += 1;
      if (byte < 0x80) break;
    }
    this.#add(kind, sizeBytes, value - bias);
    return value;
  }

  #content(length: number): void {
    if (length > 0) this.#add("content", length);
  }

  #add(kind: SiteKind, sizeBytes: number, value = 0): void {
    const end = this.#position + sizeBytes;
    if (end > this.#bytes.length) throw new Error("The vector is shorter than its schema requires");
    const start = small(this.#position);
    const smallValue = small(value);
    this.#sites.push({ kind, start, end: small(end), value: smallValue, element: null });
    this.#position = end;
  }
}

/**
 * Keeps a value in V8's small integer representation. If one site ever held a heap number, V8 would
 * gradually box that field in all sites, which looks like a 15 MiB leak.
 */
function small(value: number): number {
  return value | 0;
}
