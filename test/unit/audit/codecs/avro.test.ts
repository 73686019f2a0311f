import { expect, test } from "vitest";
import { parse } from "../../../../src/audit/codecs/avro.ts";
import { formatOf } from "../../../../src/kit/targets/schema-registry/formats.ts";

const recordOf = (fields: object[], rest = {}) => ({ type: "record", name: "R", fields, ...rest });
const fieldOf = (type: unknown, rest = {}) => recordOf([{ name: "a", type, ...rest }]);
const enumOf = (name: string, symbols = ["A", "B"]) => ({ type: "enum", name, symbols });
const schemaOf = (text: string) => parse({ format: "avro", text, references: [] });
const INNER = recordOf([{ name: "b", type: ["string", "int"], default: 1 }], { name: "Inner" });

async function encode(schema: object, value: unknown): Promise<string> {
  const encoder = await schemaOf(JSON.stringify(schema)).encoderOf();
  return encoder.encode(JSON.stringify(value)).toString("hex");
}

// Avro 1.12.1 for Java parses each schema, and writes these bytes for its default.
test.for<[unknown, unknown, string]>([
  [["string", "null"], null, "02"],
  [["null", "string"], "x", "020278"],
  [["null", "boolean", "long"], 2 ** 31, "048080808010"],
  [[enumOf("E"), "string"], "B", "0002"],
  [{ type: "array", items: ["int", "null"] }, [null], "020200"],
  [["null", INNER], {}, "020202"],
  [["null", { type: "bytes", logicalType: "decimal", precision: 4, scale: 2 }], "1", "020231"],
  ["float", "NaN", "0000c07f"],
])("a field of type %j takes the default %j", async ([type, fallback, hex]) => {
  expect(await encode(fieldOf(type, { default: fallback }), {})).toBe(hex);
});

test("a default may be the max long", async () => {
  const text = JSON.stringify(fieldOf("long", { default: 0 })).replace(":0", `:${2n ** 63n - 1n}`);
  const schema = schemaOf(text);
  expect(schema.decode((await schema.encoderOf()).encode("{}"))).toEqual({ a: 2n ** 63n - 1n });
});

test("a default that does not fit its field counts as none", async () => {
  const schema = fieldOf("string", { default: null });
  expect(await encode(schema, { a: "x" })).toBe("0278");
  await expect(encode(schema, {})).rejects.toThrow("the field a is missing");
});

test.for<[string, object, unknown, string]>([
  [
    "a hyphen in a namespace",
    fieldOf(["null", enumOf("my-db.E")]),
    { a: { "my-db.E": "B" } },
    "0202",
  ],
  ["other letters", recordOf([{ name: "größe", type: enumOf("É", ["é"]) }]), { größe: "é" }, "00"],
  ["a symbol that every object has", fieldOf(enumOf("E", ["valueOf"])), { a: "valueOf" }, "00"],
  ["any alias", recordOf([], { aliases: ["old-name"] }), {}, ""],
  ["an order in capitals", fieldOf("int", { order: "IGNORE" }), { a: 1 }, "02"],
  ["an empty enum", fieldOf(["null", enumOf("E", [])]), { a: null }, "00"],
  ["an empty union", fieldOf({ type: "array", items: [] }), { a: [] }, "00"],
  [
    "an invalid logical type",
    fieldOf({ type: "string", logicalType: "decimal" }),
    { a: "x" },
    "0278",
  ],
  [
    "a name in an object",
    recordOf([
      { name: "a", type: enumOf("E") },
      { name: "b", type: { type: "E" } },
    ]),
    { a: "A", b: "B" },
    "0002",
  ],
  [
    "a name before its definition",
    recordOf([
      { name: "a", type: "E" },
      { name: "b", type: enumOf("E") },
    ]),
    { a: "A", b: "B" },
    "0002",
  ],
  [
    "a full name beside a namespace",
    recordOf(
      [
        { name: "a", type: enumOf("E") },
        { name: "b", type: "x.E" },
      ],
      { name: "x.R", namespace: "y" },
    ),
    { a: "A", b: "B" },
    "0002",
  ],
])("a schema may have %s, as in Java", async ([, schema, value, hex]) => {
  expect(await encode(schema, value)).toBe(hex);
  expect(schemaOf(JSON.stringify(schema)).decode(Buffer.from(hex, "hex"))).toEqual(value);
});

test("a schema may have comments, which the registry removes for other clients", async () => {
  const text = '/* "a" */ {"type":"int","doc":"http://a/*"} // b';
  expect(schemaOf(text).decode(Buffer.from([2]))).toBe(1);
  const registered = (await formatOf("AVRO"))(text, []);
  expect(JSON.parse(registered.text)).toEqual({ type: "int", doc: "http://a/*" });
});

test('a record of the schema "bytes" is its value', () => {
  expect(schemaOf('"bytes"').decode(Buffer.from("abc"))).toEqual(Buffer.from("abc"));
});
