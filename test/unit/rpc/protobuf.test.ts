import { describe, expect, onTestFinished, test, vi } from "vitest";
import { codecFactory, ProtobufError } from "../../../src/rpc/protobuf.ts";
import { fc } from "../../support/fast-check.ts";
import { runProgram } from "../../support/programs.ts";

interface Sample {
  readonly small?: number;
  readonly numbers?: readonly number[];
  readonly large?: number | null;
  readonly payload?: Buffer;
  readonly children?: readonly Sample[];
}

const codec = codecFactory({
  nested: {
    Sample: {
      oneofs: { _large: { oneof: ["large"] } },
      fields: {
        small: { id: 1, type: "uint32" },
        numbers: { id: 2, type: "uint32", rule: "repeated" },
        large: { id: 3, type: "uint64", options: { proto3_optional: true } },
        payload: { id: 4, type: "bytes" },
        children: { id: 5, type: "Sample", rule: "repeated" },
      },
    },
  },
})<Sample>("Sample");

function decodeHex(hex: string): Sample {
  return codec.decode(Buffer.from(hex, "hex"));
}

test("the generated files are up to date with the .proto files", async () => {
  const result = await runProgram(process.execPath, ["scripts/generate-protobuf.mjs", "--check"]);
  expect(result).toMatchObject({ exitCode: 0, stderr: "" });
});

describe("a protobuf codec", () => {
  test("round-trips every integer from 0 to 2^53 - 1", async () => {
    await fc.assert(
      fc.property(fc.maxSafeNat(), (large) => {
        expect(codec.decode(codec.encode({ large })).large).toBe(large);
      }),
      { examples: [[Number.MAX_SAFE_INTEGER]] },
    );
  });

  test.each<Sample>([
    { small: -1 },
    { small: 2 ** 32 },
    { large: 2 ** 53 },
    { large: 0.5 },
    { numbers: [NaN] },
    { children: [{ large: -1 }] },
  ])("does not encode an integer that is out of range: %o", (message) => {
    expect(() => codec.encode(message)).toThrow("an integer fits its field");
  });

  test("distinguishes an absent optional field from 0", () => {
    expect(codec.decode(codec.encode({ large: null })).large).toBeUndefined();
    expect(codec.decode(codec.encode({ large: 0 })).large).toBe(0);
  });

  test("writes a field that is zero or empty", () => {
    const message = { small: 0, children: [{ payload: Buffer.alloc(0) }] };
    expect(codec.encode(message).toString("hex")).toBe("08002a022200");
  });

  test("copies each bytes field once", () => {
    const children = Array.from({ length: 20 }, () => ({ payload: Buffer.alloc(10_000) }));
    const copy = vi.spyOn(Uint8Array.prototype, "set");
    const move = vi.spyOn(Uint8Array.prototype, "copyWithin");
    onTestFinished(() => void vi.restoreAllMocks());
    codec.encode({ children });
    expect(move).not.toHaveBeenCalled();
    expect(copy.mock.calls.map(([source]) => source.length)).toEqual(children.map(() => 10_000));
  });

  test("takes the last value of a field and skips unknown fields", () => {
    expect(decodeHex("08010802" + "310102030405060708" + "3d01020304" + "9a060161").small).toBe(2);
  });

  test("reads both packed and unpacked repeated integers", () => {
    expect(decodeHex("1000100110ac02").numbers).toEqual([0, 1, 300]);
    expect(decodeHex("12040001ac02").numbers).toEqual([0, 1, 300]);
  });

  test("decodes a nested bytes field as a view of the input", () => {
    const bytes = codec.encode({ children: [{ payload: Buffer.from("abc") }] });
    const payload = codec.decode(bytes).children![0]!.payload!;
    bytes.fill("x");
    expect(payload.toString()).toBe("xxx");
  });

  test.each([
    ["a truncated tag", "80"],
    ["a truncated uint32", "0880"],
    ["a truncated uint64", "18808080"],
    ["a truncated bytes field", "220561"],
    ["a truncated embedded message", "2a040801"],
    ["an integer that runs past its embedded message", "2a0418808080" + "0801"],
    ["a truncated fixed64", "3101"],
    ["the integer 2^53", "188080808080808010"],
    ["the integer 2^64 - 1", "18ffffffffffffffffff01"],
    ["an endless varint", "18" + "80".repeat(20)],
    ["field number 0", "0001"],
    ["a group", "3334"],
    ["a length above 2^53", "22ffffffffffffffff7f61"],
    ["an integer in a bytes field", "2000"],
    ["an integer in a message field", "2800"],
    ["bytes in an integer field", "0a00"],
  ])("rejects %s", (_what, hex) => {
    expect(() => decodeHex(hex)).toThrow(ProtobufError);
  });

  test.each([
    ["fields", "0801".repeat(65_537)],
    ["empty repeated messages", "2a00".repeat(2_000_000)],
    ["packed integers", "12818004" + "00".repeat(65_537)],
    ["packed integers in several fields", ("12808002" + "00".repeat(32_768)).repeat(3)],
  ])("rejects too many %s", (_what, hex) => {
    expect(() => decodeHex(hex)).toThrow("more than 65536 fields");
  });

  test("limits embedded messages across all depths", () => {
    const child = { children: Array.from({ length: 50_000 }, () => ({})) };
    const bytes = codec.encode({ children: [child, child, child] });
    expect(() => codec.decode(bytes)).toThrow("more than 131072 embedded messages");
  });

  test("throws only ProtobufError on arbitrary input", async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 60 }), (bytes) => {
        try {
          codec.decode(Buffer.from(bytes));
        } catch (error) {
          expect(error).toBeInstanceOf(ProtobufError);
        }
      }),
      { numRuns: 2000 },
    );
  });
});
