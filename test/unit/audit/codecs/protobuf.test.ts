import protobuf from "protobufjs";
import descriptor from "protobufjs/ext/descriptor.js";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { parse } from "../../../../src/audit/codecs/protobuf.ts";
import { parseProtobuf } from "../../../../src/kit/targets/schema-registry/protobuf.ts";
import { runProgram } from "../../../support/programs.ts";

const FIELD_COUNT = 500;
const FIELDS = Array.from({ length: FIELD_COUNT }, (_, index) => `bool f${index} = ${index + 1};`);

describe.for<[string, (text: string) => unknown]>([
  ["the registry", (text) => parseProtobuf(text, [])],
  ["the codec", (text) => parse({ format: "protobuf", text, references: [] })],
])("%s", ([, parseText]) => {
  const parseMessage = (body: string) => parseText(`syntax = "proto3"; message M { ${body} }`);

  test("does not list the fields of a wide message again for each field", () => {
    // protobufjs calls this to rebuild a message's table of field numbers.
    const keys = vi.spyOn(Object, "keys");
    let lists: unknown[];
    try {
      parseMessage(FIELDS.join("\n"));
      lists = keys.mock.calls.filter(([object]) => Object.hasOwn(object, "f0"));
    } finally {
      keys.mockRestore();
    }
    expect(lists.length).toBeLessThan(10);
  });

  test.for([
    "bool a = 1; bool b = 2; bool c = 1;",
    "bool a = 1; oneof o { bool b = 2; } optional bool c = 3; bool d = 2;",
    "optional bool a = 1; message N { bool n = 1; } map<bool, bool> b = 1;",
  ])("rejects the repeated field number in %s", (body) => {
    expect(() => parseMessage(body)).toThrow("duplicate id");
  });

  test.for([
    'int32 a = 1 [(confluent.field_meta) = { params: [{ key: "a", value: "b" }, { key: "c" }] }];',
    "option (rule) = { tags: [] };",
    "option (rule) = { [p.extra]: 1 };",
    "option (rule).(p.extra) = 1;",
  ])("accepts the option in %s", (body) => {
    expect(() => parseMessage(body)).not.toThrow();
  });
});

test("the registry does not search all messages for a type that none declares", () => {
  const lookup = vi.spyOn(protobuf.Namespace.prototype, "lookup");
  onTestFinished(() => lookup.mockRestore());
  const text =
    'syntax = "proto3"; package p; message M { other.U u = 1; .p.E e = 2; } enum E { A = 0; }';
  expect(parseProtobuf(text, []).canonical).toContain(".other.U u = 1;\n  .p.E e = 2;");
  expect(lookup.mock.calls.map(([path]) => path)).not.toContain("other.U");
});

describe("the built-in imports", () => {
  const fileWith = (name: string, type: string) =>
    `syntax = "proto3"; import "${name}.proto"; message M { ${type} a = 1; }`;

  test("are up to date with their package", async () => {
    const args = ["scripts/generate-built-in-protos.mjs", "--check"];
    expect(await runProgram(process.execPath, args)).toMatchObject({ exitCode: 0, stderr: "" });
  });

  test.for<[string, string, unknown, string]>([
    ["google/type/money", "google.type.Money", { units: "5" }, "0a021005"],
    ["google/type/month", "google.type.Month", "MAY", "0805"],
    ["google/type/interval", "google.type.Interval", { end_time: { nanos: 1 } }, "0a0412021001"],
    ["google/protobuf/api", "google.protobuf.Api", { name: "a" }, "0a030a0161"],
    ["google/protobuf/descriptor", "google.protobuf.DescriptorProto", { name: "a" }, "0a030a0161"],
    [
      "confluent/type/decimal",
      "confluent.type.Decimal",
      { precision: 4, scale: 2 },
      "0a0410041802",
    ],
    ["confluent/type/variant", "confluent.type.Variant", {}, "0a00"],
    ["confluent/meta", "confluent.Meta", { tags: ["a"] }, "0a031a0161"],
  ])("include %s", async ([name, type, a, hex]) => {
    const schema = parse({ format: "protobuf", text: fileWith(name, type), references: [] });
    expect((await schema.encoderOf()).encode(JSON.stringify({ a })).toString("hex")).toBe(hex);
    expect(schema.decode(Buffer.from(`00${hex}`, "hex"))).toMatchObject({ a });
  });

  test("yield to a reference that declares the same type", () => {
    const text = 'syntax = "proto3"; package google.type; message Date { int32 own = 1; }';
    const schema = parse({
      format: "protobuf",
      text: fileWith("google/type/date", "google.type.Date"),
      references: [
        { name: "google/type/date.proto", schema: { format: "protobuf", text, references: [] } },
      ],
    });
    expect(schema.decode(Buffer.from("000a020801", "hex"))).toEqual({ a: { own: 1 } });
  });

  test("tell the registry which of their types are enums", () => {
    const { serialized } = parseProtobuf(fileWith("google/type/month", "google.type.Month"), []);
    const file = descriptor.FileDescriptorProto.decode(Buffer.from(serialized, "base64"));
    expect(file.toJSON()).toMatchObject({ messageType: [{ field: [{ type: "TYPE_ENUM" }] }] });
  });
});

test("the registry leaves an extension out of the message that it extends", () => {
  const text = "message M { extensions 5 to 9; } extend M { optional bool a = 5; }";
  const { serialized } = parseProtobuf(text, []);
  expect(parseProtobuf(serialized, []).text).toContain("message M {\n}");
});

describe("a message with two strings", () => {
  const text = 'syntax = "proto3"; message M { string line_1_id = 1; string note = 2; }';
  const schema = parse({ format: "protobuf", text, references: [] });

  test("is decoded although one is not UTF-8", () => {
    const decoded = schema.decode(Buffer.from("000a01311202ff41", "hex"));
    expect(decoded).toEqual({ line_1_id: "1", note: "\uFFFDA" });
  });

  test.for(["line1Id", "line_1Id"])("takes the camel-case name %s", async (name) => {
    expect((await schema.encoderOf()).encode(`{"${name}":"1"}`).toString("hex")).toBe("0a0131");
  });
});
