import { isDeepStrictEqual } from "node:util";
import { expect } from "vitest";
import { type Codec, makeCodec } from "../../src/protocol/codec/codec.ts";
import { ProtocolError } from "../../src/protocol/errors/kafka-error.ts";
import type { Int64Mode } from "../../src/protocol/codec/plan.ts";
import type { Message } from "../../src/protocol/codec/schema.ts";
import { expectedValue, type Vector } from "./vectors.ts";

type AnyCodec = Codec<Message>;

/**
 * The four codec variants under test: exact or production int64 handling, each interpreted and
 * compiled.
 */
const KINDS: readonly { readonly int64: Int64Mode; readonly interpreted: boolean }[] = [
  { int64: "exact", interpreted: true },
  { int64: "exact", interpreted: false },
  { int64: "shipped", interpreted: true },
  { int64: "shipped", interpreted: false },
];

const codecs = new Map<string, AnyCodec>();

function codecOf(message: Message, version: number, kind: (typeof KINDS)[number]): AnyCodec {
  const name = `${message.name} ${version} ${kind.int64} ${kind.interpreted}`;
  let codec = codecs.get(name);
  if (codec === undefined) {
    codec = makeCodec(message, version, kind);
    codecs.set(name, codec);
  }
  return codec;
}

/**
 * Decodes and encodes each vector with all four codec variants, comparing byte for byte. Returns
 * the number of vectors that the production codecs rejected for an unsafe int64.
 */
export function checkVectors(message: Message, vectors: readonly Vector[]): number {
  let rejected = 0;
  for (const vector of vectors) {
    for (const kind of KINDS) {
      const where = `${message.name} v${vector.version} ${vector.variant} ${JSON.stringify(kind)}`;
      const codec = codecOf(message, vector.version, kind);
      const isRejected = !checkOne(codec, message, vector, kind.int64, where);
      if (isRejected && kind.interpreted) rejected += 1;
    }
  }
  return rejected;
}

/** Checks one vector against one codec. Returns false if the codec correctly rejected it. */
function checkOne(
  codec: AnyCodec,
  message: Message,
  vector: Vector,
  mode: Int64Mode,
  where: string,
): boolean {
  const bytes = Buffer.from(vector.hex, "hex");
  const expected = expectedValue(message, vector, mode);
  if (expected === null) {
    const error = errorOf(() => codec.decode(bytes));
    if (!(error instanceof ProtocolError && error.kind === "unsafe-int64")) {
      expect.fail(`${where}: an unsafe int64 was not rejected: ${String(error)}`);
    }
    return false;
  }
  const decoded = codec.decode(bytes);
  // Try a plain comparison first, because running vitest's matcher on every vector would take
  // minutes.
  if (!isDeepStrictEqual(decoded, expected)) expect(decoded, where).toStrictEqual(expected);
  const encoded = codec.encode(expected as never);
  if (!encoded.equals(bytes)) expect(encoded.toString("hex"), where).toBe(vector.hex);
  return true;
}

export function errorOf(action: () => unknown): unknown {
  try {
    action();
    return null;
  } catch (error) {
    return error;
  }
}

/** Groups vectors by the key that `keyOf` returns. */
export function grouped<V, K>(vectors: readonly V[], keyOf: (vector: V) => K): Map<K, V[]> {
  const groups = new Map<K, V[]>();
  for (const vector of vectors) {
    const key = keyOf(vector);
    const group = groups.get(key);
    if (group === undefined) groups.set(key, [vector]);
    else group.push(vector);
  }
  return groups;
}

/** Prints how many of a file's vectors were checked, and how many were skipped for which reason. */
export function report(
  file: string,
  counts: { readonly checked: number; readonly rejected: number },
  skipped: ReadonlyMap<string, number>,
): void {
  const lines = [
    `${file}: ${counts.checked} vectors checked; ${counts.rejected} of them hold an unsafe int64, ` +
      "which the production codecs reject",
    ...[...skipped].map(([reason, count]) => `  skipped: ${reason}: ${count} vectors`),
  ];
  process.stdout.write(`${lines.join("\n")}\n`);
}
