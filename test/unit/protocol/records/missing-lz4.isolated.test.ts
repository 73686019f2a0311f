import { expect, test, vi } from "vitest";
import { identifyRecords } from "../../../../src/audit/checks/evidence/identity.ts";
import { withBody } from "../../../../src/protocol/records/batch.ts";
import { buildBatch } from "../../../../src/protocol/records/batch-builder.ts";
import { compressSync, decompressSync } from "../../../../src/protocol/records/compression.ts";
import { ClientBatches } from "../../../../src/replica/client-batches.ts";
import { NodeOffload } from "../../../../src/server/process/offload.ts";
import { ManualClock } from "../../../support/manual-clock.ts";
import { LOG_CONFIG } from "../../replica/support.ts";

vi.mock("node:module", async (importOriginal) => {
  const original = await importOriginal<typeof import("node:module")>();
  const createRequire =
    (url: string) =>
    (name: string): unknown => {
      if (name === "lz4-napi") throw new Error("Cannot find native binding.");
      return original.createRequire(url)(name);
    };
  return { createRequire };
});

/** A frame with one compressed block, which holds the literal "A". */
const frame = Buffer.from("04224d18604082" + "020000001041" + "00000000", "hex");
const ADVICE = /^Failed to load the native code for lz4 .* without --omit=optional/;

test("lz4 without its native code says how to install it, and reports no corruption", () => {
  expect(() => compressSync("lz4", Buffer.from("A"))).toThrow(ADVICE);
  expect(() => decompressSync("lz4", frame, 1)).toThrow(ADVICE);
});

test("a producer gets UNSUPPORTED_COMPRESSION_TYPE, not an error that blames its batch", async () => {
  const plain = buildBatch({ records: [{ key: null, value: null }], timestampMs: 0 });
  const batches = new ClientBatches({ clock: new ManualClock(), offload: new NodeOffload() });
  await expect(batches.prepare(withBody(plain, "lz4", frame), LOG_CONFIG)).rejects.toMatchObject({
    errorName: "UNSUPPORTED_COMPRESSION_TYPE",
  });
});

test("the audit does not take a batch whose codec is missing for an empty one", () => {
  const batch = Buffer.concat([Buffer.alloc(61), frame]);
  batch.writeInt32BE(batch.length - 12, 8); // batchLength
  batch.writeInt16BE(3, 21); // attributes: lz4
  expect(() => identifyRecords("orders", batch)).toThrow(ADVICE);
});
