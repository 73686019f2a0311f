import { getHeapSnapshot, getHeapStatistics } from "node:v8";

const MAX_GROWTH = 1.1;
/** Number of heap object kinds listed in a growth report. */
const NAMED_KINDS = 5;
/**
 * Heap node types that are grouped by name (constructor, function or native object) instead of by
 * type alone.
 */
const NAMED = new Set(["object", "closure", "native", "hidden"]);

/**
 * Returns the bytes currently used by the V8 heap and external buffers, including uncollected
 * garbage.
 */
export function heapBytes(): number {
  const statistics = getHeapStatistics();
  return statistics.used_heap_size + statistics.external_memory;
}

/** The reachable memory, in total and by kind. Objects are grouped by constructor. */
export interface HeldMemory {
  readonly totalBytes: number;
  readonly bytesByKind: ReadonlyMap<string, number>;
}

/**
 * The parts of a V8 heap snapshot that are used here. `nodes` has a fixed-size run of numbers for
 * each heap node.
 */
interface Snapshot {
  readonly snapshot: {
    readonly meta: {
      readonly node_fields: readonly string[];
      readonly node_types: readonly [readonly string[]];
    };
  };
  readonly nodes: readonly number[];
  readonly strings: readonly string[];
}

/**
 * Measures reachable memory with a heap snapshot, excluding compiled code. Some of the generated
 * codecs get optimized only after a million frames, and their machine code (15 MiB over ten million
 * frames) would look like a leak.
 */
export async function heldMemory(): Promise<HeldMemory> {
  // Wait two event loop iterations; closed sockets are released in the second.
  for (let tick = 0; tick < 2; tick += 1) await new Promise((resolve) => setImmediate(resolve));
  const chunks = await Array.fromAsync<Buffer>(getHeapSnapshot());
  const { snapshot, nodes, strings } = JSON.parse(Buffer.concat(chunks).toString()) as Snapshot;
  const { node_fields: fields, node_types: kinds } = snapshot.meta;
  const [kindAt, nameAt, sizeAt] = ["type", "name", "self_size"].map((name) =>
    fields.indexOf(name),
  );
  const bytesByNumber = new Map<number, number>();
  let totalBytes = 0;
  for (let row = 0; row < nodes.length; row += fields.length) {
    const kind = nodes[row + kindAt!]!;
    if (kinds[0][kind] === "code") continue;
    const number = kind * strings.length + (NAMED.has(kinds[0][kind]!) ? nodes[row + nameAt!]! : 0);
    const bytes = nodes[row + sizeAt!]!;
    totalBytes += bytes;
    bytesByNumber.set(number, (bytesByNumber.get(number) ?? 0) + bytes);
  }
  const nameOf = (number: number): string => {
    const kind = kinds[0][Math.floor(number / strings.length)]!;
    return NAMED.has(kind) ? `${kind} ${strings[number % strings.length]!}` : kind;
  };
  return {
    totalBytes,
    bytesByKind: new Map([...bytesByNumber].map(([number, bytes]) => [nameOf(number), bytes])),
  };
}

/** If memory grew by more than 10%, describes the kinds that grew most. Otherwise returns null. */
export function growth(before: HeldMemory, after: HeldMemory): string | null {
  if (after.totalBytes <= before.totalBytes * MAX_GROWTH) return null;
  return [...after.bytesByKind]
    .map(([kind, bytes]) => ({ kind, grown: bytes - (before.bytesByKind.get(kind) ?? 0) }))
    .sort((a, b) => b.grown - a.grown)
    .slice(0, NAMED_KINDS)
    .map(({ kind, grown }) => `${kind} ${mib(grown)}`)
    .join(", ");
}

export function mib(bytes: number): string {
  return `${(bytes / 1024 / 1024).toFixed(1)} MiB`;
}

/**
 * Estimates the heap size of a decoded value in V8. A Buffer counts only its wrapper object, since
 * its bytes belong to the frame.
 */
export function valueBytes(value: unknown): number {
  if (typeof value === "string") return 24 + value.length;
  if (typeof value === "bigint") return 24;
  if (typeof value !== "object" || value === null) return 8;
  if (Buffer.isBuffer(value)) return 104;
  let bytes = 24;
  if (Array.isArray(value)) {
    for (const element of value) bytes += 8 + valueBytes(element);
    return bytes;
  }
  const fields = value as Readonly<Record<string | symbol, unknown>>;
  for (const key of Reflect.ownKeys(fields)) bytes += 8 + valueBytes(fields[key]);
  return bytes;
}
