import { expect, test } from "vitest";
import { loadSchema } from "../../../../src/audit/codecs/load.ts";

const DRAFT_4 = "http://json-schema.org/draft-04/schema#";
const DRAFT_7 = "http://json-schema.org/draft-07/schema#";
const COPIED = { $id: "#/properties/id", type: "integer" };

const load = (schema: object) =>
  loadSchema({ format: "json-schema", text: JSON.stringify(schema), references: [] });

test.for<[object, unknown, unknown]>([
  [{ $schema: DRAFT_7, properties: { id: COPIED } }, { id: 1 }, { id: "1" }],
  [{ properties: { id: COPIED, b: { ...COPIED, minimum: 1 } } }, { b: 1 }, { b: 0 }],
  [{ definitions: { a: { $id: "#a", type: "integer" } }, items: { $ref: "#a" } }, [1], ["1"]],
  [{ $schema: DRAFT_7, pattern: String.raw`^\d\-\d$` }, "1-2", "12"],
  [{ pattern: String.raw`^\p{L}\-\\$` }, "é-\\", "1-\\"],
  [{ pattern: String.raw`^[\w-.]+]$` }, "a-.]", "a!]"],
  [{ $schema: DRAFT_4, id: "http://a/b", minimum: 0, exclusiveMinimum: true }, 1, 0],
  [
    { $schema: DRAFT_4, required: [], items: [{ id: "n", type: "null" }, { id: "n" }] },
    [null],
    [1],
  ],
  [{ enum: ["a", "b", "a"] }, "a", "c"],
])("%j accepts %j and rejects %j", async ([schema, valid, invalid]) => {
  const encoder = await (await load(schema)).encoderOf();
  expect(encoder.encode(JSON.stringify(valid)).toString()).toBe(JSON.stringify(valid));
  expect(() => encoder.encode(JSON.stringify(invalid))).toThrow("must");
});

test("a record is decoded even if the validator cannot use its schema", async () => {
  const schema = await load({ $ref: "https://example.com/order.json" });
  expect(schema.decode(Buffer.from('{"id":1}'))).toBe('{"id":1}');
  await expect(schema.encoderOf()).rejects.toThrow("is not a file beside the schema");
});
