import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import {
  parseSchemaFile,
  readSchema,
} from "../../../../src/run/application/delivery/common/schema-file.ts";
import { IdMatcher } from "../../../../src/audit/checks/evidence/id-matcher.ts";
import { Decoder } from "../../../../src/audit/codecs/decoder.ts";
import { loadSchema } from "../../../../src/audit/codecs/load.ts";
import { HEADER_BYTES, headerOf } from "../../../../src/audit/codecs/wire-format.ts";
import type { Schema } from "../../../../src/timeline/run-events.ts";

const ID = 31234567890120;
const NOW = 1_800_000_000_123;
const TRACE = "9007199254740994";
const AVRO = "order.avsc";
const PROTOBUF = "order.proto#Events.Order";
const JSON_SCHEMA = "order.json";
const common = { id: ID, trace: TRACE, state: "PAID", note: "12" };
/** The values that golden/record.py and record.cjs serialize. */
const VALUES: Record<string, object> = {
  [AVRO]: { ...common, placed: NOW, price: -19.9, lines: [{ count: 2 }] },
  [PROTOBUF]: { ...common, placedAt: NOW, price: { cents: -1990 }, counts: [2, 3] },
  "order.proto#Cancellation": { id: ID },
  [JSON_SCHEMA]: { id: ID, price: { cents: -1990 } },
};

const fileOf = (name: string) => parseSchemaFile("", join(import.meta.dirname, "schemas", name));

/** Returns the bytes that follow the schema id. */
async function encode(schema: Schema, value: unknown, message?: string): Promise<Buffer> {
  const encoder = await (await loadSchema(schema)).encoderOf(message);
  const data = encoder.encode(JSON.stringify(value));
  return Buffer.concat([encoder.messageIndexes ?? Buffer.alloc(0), data]);
}

function encodeOrder(name: string, changes: object = {}): Promise<Buffer> {
  return encode(readSchema(fileOf(name)), { ...VALUES[name], ...changes }, fileOf(name).message);
}

async function decoderOf(schema: Schema, id = 1): Promise<Decoder> {
  const decoder = new Decoder();
  await decoder.add({ id, schema });
  return decoder;
}

describe.for(["python", "javascript"])("Confluent's serializer for %s", (language) => {
  const golden = JSON.parse(
    readFileSync(join(import.meta.dirname, "golden", `${language}.json`), "utf8"),
  ) as Record<string, string>;

  test.for(Object.keys(VALUES))("writes the same bytes for %s", async (name) => {
    const changes = language === "javascript" && name === AVRO ? { trace: 7 } : {};
    const bytes = await encodeOrder(name, changes);
    expect(bytes.toString("hex")).toBe(golden[name]!.slice(2 * HEADER_BYTES));
  });

  test.for(Object.keys(VALUES))("writes an id that is found for %s", async (name) => {
    const bytes = Buffer.from(golden[name]!, "hex");
    const decoder = await decoderOf(readSchema(fileOf(name)), bytes.readInt32BE(1));
    expect(IdMatcher.of([String(ID)]).find([bytes])).toEqual([0]);
    expect(IdMatcher.of(["reported", String(ID)], decoder).find([bytes])).toEqual([1]);
    const located = IdMatcher.of(["12", String(ID)], decoder).at(["/id"], { isTopic: true });
    expect(located.find([null, bytes])).toEqual([1]);
  });
});

describe("decoding", () => {
  test.for([AVRO, PROTOBUF])("keeps every digit of a long above 2^53 in %s", async (name) => {
    const bytes = await encodeOrder(name, { trace: "9007199254740993" });
    const decoder = await decoderOf(readSchema(fileOf(name)));
    expect(decoder.valuesOf(Buffer.concat([headerOf(1), bytes]))).toContain("9007199254740993");
  });

  test("resolves an Avro reference, and reads logical types", async () => {
    const uuid = "123e4567-e89b-42d3-a456-426614174000";
    const avro = (json: object, references: Schema["references"] = []): Schema => ({
      format: "avro",
      text: JSON.stringify(json),
      references,
    });
    const key = avro({ type: "fixed", name: "Key", size: 16, logicalType: "uuid" });
    const price = { type: "fixed", name: "P", size: 4, logicalType: "decimal", scale: 2 };
    const fields = [
      { name: "key", type: ["null", "Key"] },
      { name: "price", type: price },
    ];
    const schema = avro({ type: "record", name: "R", fields }, [{ name: "Key", schema: key }]);
    const bytes = Buffer.concat([headerOf(1), await encode(schema, { key: uuid, price: -0.05 })]);
    expect((await decoderOf(schema)).valuesOf(bytes)).toEqual(
      expect.arrayContaining([uuid, "-0.05"]),
    );
  });

  test.for([AVRO, PROTOBUF])("leaves a record that does not fit %s as bytes", async (name) => {
    const decoder = await decoderOf(readSchema(fileOf(name)));
    const data = await encodeOrder(name);
    const truncated = Buffer.concat([headerOf(1), data.subarray(0, 6)]);
    for (const bytes of [truncated, Buffer.concat([headerOf(2), data]), Buffer.alloc(0)])
      expect(decoder.valuesOf(bytes)).toEqual([bytes]);
  });

  test.for(['"null"', '{"type":"record","name":"Empty","fields":[]}'])(
    "does not trust the length of an Avro array of %s, whose items take no bytes",
    async (items) => {
      const text = `{"type":"array","items":${items}}`;
      const decoder = await decoderOf({ format: "avro", text, references: [] });
      const million = Buffer.concat([headerOf(1), Buffer.from("80897a00", "hex")]);
      expect(decoder.valuesOf(million)).toEqual([million]);
    },
  );

  test("reads an Avro array in blocks, with and without their sizes", async () => {
    const text = '{"type":"array","items":"int"}';
    const decoder = await decoderOf({ format: "avro", text, references: [] });
    const bytes = Buffer.concat([headerOf(1), Buffer.from("03040204020600", "hex")]);
    expect(decoder.valuesOf(bytes)).toEqual(["1", "2", "3"]);
  });

  test("does not trust the length of an Avro map", async () => {
    const decoder = await decoderOf({
      format: "avro",
      text: '{"type":"map","values":"int"}',
      references: [],
    });
    const bytes = Buffer.concat([headerOf(1), Buffer.from("feffffffff7f", "hex")]);
    expect(decoder.valuesOf(bytes)).toEqual([bytes]);
  });
});

test("an Avro union also takes a value that names its branch", async () => {
  expect(await encodeOrder(AVRO, { note: { string: "12" } })).toEqual(await encodeOrder(AVRO));
});

test.for<[string, object, string]>([
  [AVRO, { id: undefined }, "the field id is missing, and must be of type long"],
  [AVRO, { idd: 1 }, "the field idd is not in the schema, which has id, trace,"],
  [AVRO, { lines: [{ count: ID }] }, `the field lines[0].count must be of type int, not ${ID}`],
  [AVRO, { note: true }, "the field note must be null or of type long or of type string"],
  [AVRO, { state: "LOST" }, 'the field state must be one of NEW, PAID, not "LOST"'],
  [AVRO, { price: 0.001 }, "the field price must be of type decimal"],
  [PROTOBUF, { idd: 1 }, "the field idd is not in the schema"],
  [PROTOBUF, { counts: [ID] }, `the field counts[0] must be of type int32, not ${ID}`],
  [PROTOBUF, { price: { cents: "x" } }, "the field price.cents must be of type sint64"],
  [PROTOBUF, { trace: -1 }, "the field trace must be of type uint64"],
  [PROTOBUF, { state: "LOST" }, "the field state must be one of NEW, PAID"],
  [PROTOBUF, { placedAt: "soon" }, "the field placedAt must be a time"],
  [JSON_SCHEMA, { price: { cents: "x" } }, "the field price.cents must be integer"],
  [JSON_SCHEMA, { idd: 1 }, "the field idd is not in the schema"],
  [JSON_SCHEMA, { id: undefined }, "it must have required property 'id'"],
])("%s rejects %j", async ([name, changes, message]) => {
  await expect(encodeOrder(name, changes)).rejects.toThrow(message);
});
