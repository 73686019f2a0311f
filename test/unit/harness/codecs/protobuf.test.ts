import protobuf from "protobufjs";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { parse } from "../../../../src/harness/codecs/protobuf.ts";
import { parseProtobuf } from "../../../../src/harness/targets/schema-registry/protobuf.ts";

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
});

test("the registry does not search all messages for a type that none declares", () => {
  const lookup = vi.spyOn(protobuf.Namespace.prototype, "lookup");
  onTestFinished(() => lookup.mockRestore());
  const text =
    'syntax = "proto3"; package p; message M { other.U u = 1; .p.E e = 2; } enum E { A = 0; }';
  expect(parseProtobuf(text, []).canonical).toContain(".other.U u = 1;\n  .p.E e = 2;");
  expect(lookup.mock.calls.map(([path]) => path)).not.toContain("other.U");
});
