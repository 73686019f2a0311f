import { expect, test } from "vitest";
import { recordsOf } from "../../../src/client/committed-reader.ts";
import { buildBatch } from "../../../src/protocol/records/batch-builder.ts";
import { COMPRESSION_TYPES } from "../../../src/protocol/records/batch.ts";
import { loadCodec } from "../../../src/protocol/records/compression.ts";
import { splitBatches } from "../../../src/protocol/records/fetched-batches.ts";

test.each(COMPRESSION_TYPES)(
  "decodes a batch with compression %s from an offset inside it",
  async (compression) => {
    await loadCodec(compression);
    const records = ["a", "b"].map((text) => ({ key: null, value: Buffer.from(text) }));
    const [batch] = splitBatches(
      buildBatch({ records, baseOffset: 7, timestampMs: 0, compression }),
      [],
    );
    const decoded = await recordsOf({ partition: 0, fromOffset: 8, ...batch! });
    expect(decoded).toMatchObject([{ offset: 8, value: Buffer.from("b") }]);
  },
);
