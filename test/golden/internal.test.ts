import { expect, test } from "vitest";
import { codecFor } from "../../src/protocol/codec/codec.ts";
import {
  decodeRecordKey,
  decodeVersioned,
  encodeRecordKey,
  encodeVersioned,
  prefixOf,
} from "../support/versioned.ts";
import { checkVectors, errorOf, grouped, report } from "./check.ts";
import { INTERNAL_MESSAGES, internalMessage } from "./internal-messages.ts";
import { expectedValue, IS_OWN_SET, readVectors, type Vector } from "./vectors.ts";

interface NamedVector extends Vector {
  readonly name: string;
  readonly kind?: "coordinator-key" | "coordinator-value" | "data";
  readonly recordType?: number;
  readonly prefixedHex?: string;
}

/** Kafka's messages that have vectors, but for which the broker needs no schema. */
const WITHOUT_SCHEMA = new Set([
  // The transaction index has its own codec, which disk.test.ts checks.
  "AbortedTxn",
  // The broker writes only tombstones for this key.
  "ConsumerGroupPartitionMetadataValue",
  "LegacyOffsetCommitKey",
  "LegacyOffsetCommitValue",
]);

test.each(["headers", "consumer-protocol", "internal-records"])(
  "%s: all versions match byte for byte, with and without their prefix",
  (file) => {
    const counts = { checked: 0, rejected: 0 };
    for (const [name, vectors] of grouped(readVectors<NamedVector>(file), (one) => one.name)) {
      if (WITHOUT_SCHEMA.has(name)) continue;
      const message = internalMessage(name);
      if (message === undefined) throw new Error(`The internal message ${name} has no schema`);
      counts.rejected += checkVectors(message, vectors);
      counts.checked += vectors.length;
      for (const vector of vectors) checkPrefixed(vector);
    }
    expect(counts.checked).toBeGreaterThan(0);
    report(file, counts, new Map());
  },
);

test.runIf(IS_OWN_SET)("every internal message has vectors", () => {
  const files = ["headers", "consumer-protocol", "internal-records"];
  const names = new Set(files.flatMap((file) => readVectors<NamedVector>(file)).map((v) => v.name));
  expect(INTERNAL_MESSAGES.filter(({ name }) => !names.has(name))).toEqual([]);
});

/**
 * Checks the prefixed form of a vector: keys are prefixed with their record type, all else with its
 * version.
 */
function checkPrefixed(vector: NamedVector): void {
  if (vector.prefixedHex === undefined) return;
  const message = internalMessage(vector.name)!;
  const bytes = Buffer.from(vector.prefixedHex, "hex");
  const value = expectedValue(message, vector, "shipped");
  const isKey = vector.kind === "coordinator-key";
  expect(prefixOf(bytes)).toBe(isKey ? vector.recordType : vector.version);
  const decode = () => (isKey ? decodeRecordKey(message, bytes) : decodeVersioned(message, bytes));
  if (value === null) {
    expect(errorOf(decode)).toMatchObject({ kind: "unsafe-int64" });
    return;
  }
  const decoded = decode();
  expect(decoded).toStrictEqual(codecFor(message, vector.version).decode(bytes, 2));
  const encoded = isKey
    ? encodeRecordKey(message, decoded)
    : encodeVersioned(message, vector.version, decoded);
  expect(encoded.toString("hex")).toBe(vector.prefixedHex);
}
