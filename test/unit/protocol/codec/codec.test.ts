import { afterEach, describe, expect, test, vi } from "vitest";
import { ZERO_UUID } from "../../../../src/base/ids.ts";
import { APIS } from "../../../../src/protocol/apis.ts";
import {
  type Codec,
  codecFor,
  type CodecOptions,
  makeCodec,
} from "../../../../src/protocol/codec/codec.ts";
import { compileDecoder, compileEncoder } from "../../../../src/protocol/codec/compile.ts";
import {
  ProtocolError,
  type ProtocolErrorKind,
} from "../../../../src/protocol/errors/kafka-error.ts";
import { planMessage } from "../../../../src/protocol/codec/plan.ts";
import { UNKNOWN_TAGS } from "../../../../src/protocol/codec/reader.ts";
import {
  array,
  bool,
  type Encodable,
  int16,
  int32,
  int64,
  int8,
  type Message,
  message,
  string,
  struct,
} from "../../../../src/protocol/codec/schema.ts";

const KINDS: readonly CodecOptions[] = [{ interpreted: false }, { interpreted: true }];

function kindOf(action: () => unknown): ProtocolErrorKind | "none" {
  try {
    action();
    return "none";
  } catch (error) {
    if (error instanceof ProtocolError) return error.kind;
    throw error;
  }
}

/** Encodes a value that the type checker would reject. */
function encodeAny(codec: Codec<Message>, value: unknown): Buffer {
  return codec.encode(value as Encodable<Message>);
}

const sample = message(
  "Sample",
  { versions: "0-3", flexible: "2+" },
  {
    id: int32(),
    name: string({ nullable: "1+" }),
    late: int16({ versions: "1-3" }),
    hint: string({ versions: "1-2", ignorable: true }),
    list: array({ flag: bool() }, { versions: "2-3" }),
    offset: int64({ default: -1 }),
    place: struct({ x: int8({ default: 5 }) }, { versions: "3+", nullable: true, default: null }),
    extra: string({ versions: "2+", tag: 3 }),
  },
);

describe.each(KINDS)("codec (interpreted: $interpreted)", (options) => {
  const codec = (version: number) => makeCodec(sample, version, options);

  test("decodes fields that the version lacks to their defaults", () => {
    const bytes = codec(0).encode({ id: 7, name: "a" });
    expect(codec(0).decode(bytes)).toStrictEqual({
      id: 7,
      name: "a",
      late: 0,
      hint: "",
      list: [],
      offset: -1,
      place: null,
      extra: "",
    });
  });

  test("rejects a value that the version cannot carry, unless the field is ignorable", () => {
    const one = { id: 7, name: "a" };
    expect(kindOf(() => codec(0).encode({ ...one, hint: "dropped" }))).toBe("none");
    expect(kindOf(() => codec(0).encode({ ...one, late: 0, list: [], extra: "" }))).toBe("none");
    expect(kindOf(() => codec(0).encode({ ...one, late: 1 }))).toBe("not-encodable");
    expect(kindOf(() => codec(0).encode({ ...one, list: [{ flag: true }] }))).toBe("not-encodable");
    expect(kindOf(() => codec(0).encode({ ...one, place: { x: 5 } }))).toBe("not-encodable");
    expect(kindOf(() => codec(0).encode({ ...one, extra: "x" }))).toBe("not-encodable");
  });

  test("rejects null in non-nullable versions, when encoding and decoding", () => {
    expect(kindOf(() => codec(0).encode({ id: 1, name: null }))).toBe("not-encodable");
    expect(codec(1).decode(codec(1).encode({ id: 1, name: null, late: 2 })).name).toBeNull();
    const bytes = Buffer.from("00000001ffffffffffffffffffff", "hex");
    expect(kindOf(() => codec(0).decode(bytes))).toBe("malformed");
  });

  test("rejects a missing required field and names its path", () => {
    expect(() => encodeAny(codec(0), { name: "a" })).toThrow("Sample.id: expected int32");
    expect(() => encodeAny(codec(0), { id: 1 })).toThrow("Sample.name: expected string");
    expect(() => encodeAny(codec(2), { id: 1, name: "", late: 1 })).toThrow(
      "Sample.list: expected an array",
    );
    expect(() => encodeAny(codec(2), { id: 1, name: "", late: 1, list: [{}] })).toThrow(
      "Sample.list.flag: expected bool",
    );
  });

  test.each([
    { id: 2 ** 31 },
    { id: 1.5 },
    { id: NaN },
    { id: "1" },
    { id: null },
    { name: 5 },
    { name: "x".repeat(40_000) },
    { late: 0x8000 },
    { offset: 2 ** 53 },
    { offset: 5n },
    { list: {} },
  ])("rejects a value of the wrong type or out of range: %o", (bad) => {
    const value = { id: 1, name: "", late: 1, ...bad };
    expect(kindOf(() => encodeAny(codec(1), value))).toBe("not-encodable");
  });

  test.each([{ list: [1] }, { list: [null] }, { list: 7 }, { extra: 7 }, { place: 7 }])(
    "rejects a value of the wrong type in flexible versions: %o",
    (bad) => {
      const value = { id: 1, name: "", late: 1, list: [], ...bad };
      expect(kindOf(() => encodeAny(codec(3), value))).toBe("not-encodable");
    },
  );

  test("decodes an int64 exactly up to 2^53 - 1 and rejects it beyond", () => {
    for (const [hex, offset] of [
      ["001fffffffffffff", 2 ** 53 - 1],
      ["ffe0000000000001", -(2 ** 53 - 1)],
      ["0020000000000000", null],
      ["ffe0000000000000", null],
      ["7fffffffffffffff", null],
      ["8000000000000000", null],
    ] as const) {
      const bytes = Buffer.from(`000000010000${hex}`, "hex");
      if (offset === null) expect(kindOf(() => codec(0).decode(bytes))).toBe("unsafe-int64");
      else {
        expect(codec(0).decode(bytes).offset).toBe(offset);
        expect(codec(0).encode({ id: 1, name: "", offset }).equals(bytes)).toBe(true);
      }
    }
  });

  test("rejects invalid boolean and struct marker bytes", () => {
    const value = { id: 1, name: "", late: 1, list: [{ flag: true }], place: { x: 9 } };
    const bytes = codec(3).encode(value);
    expect(codec(3).decode(bytes)).toMatchObject(value);
    const withFlag = Buffer.from(bytes);
    withFlag[8] = 2;
    expect(bytes[8]).toBe(1);
    expect(kindOf(() => codec(3).decode(withFlag))).toBe("malformed");
    const withMarker = Buffer.from(bytes);
    withMarker[18] = 0;
    expect(bytes[18]).toBe(1);
    expect(kindOf(() => codec(3).decode(withMarker))).toBe("malformed");
  });

  test("rejects a varint of more than 32 bits", () => {
    const bytes = Buffer.from("00000001ffffffff7f", "hex");
    expect(kindOf(() => codec(2).decode(bytes))).toBe("malformed");
    const endless = Buffer.from("00000001ffffffffffffffffff", "hex");
    expect(kindOf(() => codec(2).decode(endless))).toBe("malformed");
  });

  test("rejects a tagged field whose content does not match its size", () => {
    const whole = codec(2).encode({ id: 1, name: "", late: 0, list: [], extra: "ab" });
    expect(whole.toString("hex").endsWith("0103" + "03" + "036162")).toBe(true);
    const resized = (size: number) => {
      const bytes = Buffer.from(whole);
      bytes[bytes.length - 4] = size;
      return bytes;
    };
    expect(kindOf(() => codec(2).decode(resized(2)))).toBe("truncated");
    expect(kindOf(() => codec(2).decode(resized(4)))).toBe("truncated");
    const padded = Buffer.concat([resized(4), Buffer.of(0)]);
    expect(kindOf(() => codec(2).decode(padded))).toBe("malformed");
  });

  test("keeps unknown tagged fields and re-encodes them in ascending order", () => {
    const bytes = codec(2).encode({ id: 1, name: "", late: 0, list: [], extra: "ab" });
    const withUnknown = Buffer.concat([
      bytes.subarray(0, -6),
      Buffer.from("03" + "0101ee" + "0303036162" + "0702beef", "hex"),
    ]);
    const decoded = codec(2).decode(withUnknown);
    expect(decoded.extra).toBe("ab");
    expect((decoded as { [UNKNOWN_TAGS]?: unknown })[UNKNOWN_TAGS]).toEqual([
      { tag: 1, bytes: Buffer.from("ee", "hex") },
      { tag: 7, bytes: Buffer.from("beef", "hex") },
    ]);
    expect(codec(2).encode(decoded).equals(withUnknown)).toBe(true);
    // Spreading a struct copies its unknown tags too.
    expect(
      codec(2)
        .encode({ ...decoded })
        .equals(withUnknown),
    ).toBe(true);
  });

  test("decodes from the given offset to the end of the buffer", () => {
    const bytes = codec(0).encode({ id: 7, name: "a" });
    const shifted = Buffer.concat([Buffer.of(1, 2, 3), bytes]);
    expect(codec(0).decode(shifted, 3)).toStrictEqual(codec(0).decode(bytes));
    expect(kindOf(() => codec(0).decode(bytes, bytes.length + 1))).toBe("truncated");
    expect(kindOf(() => codec(0).decode(Buffer.concat([bytes, bytes])))).toBe("malformed");
  });

  test("returns byte fields as slices of the frame", () => {
    const produce = makeCodec(APIS.produce.request, 9, options);
    const records = Buffer.alloc(100, 7);
    const frame = produce.encode({
      acks: -1,
      timeoutMs: 1,
      topicData: [{ name: "t", partitionData: [{ index: 0, records }] }],
    });
    const decoded = produce.decode(frame).topicData[0]!.partitionData[0]!.records!;
    expect(decoded.equals(records)).toBe(true);
    expect(decoded.buffer).toBe(frame.buffer);
  });
});

describe("codec selection", () => {
  afterEach(() => vi.unstubAllGlobals());

  test("rejects an unsupported version with a ProtocolError", () => {
    expect(kindOf(() => codecFor(APIS.fetch.request, 3))).toBe("unsupported-version");
    expect(kindOf(() => codecFor(APIS.fetch.request, 19))).toBe("unsupported-version");
  });

  test("caches one codec per message version", () => {
    expect(codecFor(APIS.fetch.request, 4)).toBe(codecFor(APIS.fetch.request, 4));
    expect(codecFor(APIS.fetch.request, 5)).not.toBe(codecFor(APIS.fetch.request, 4));
  });

  test("generates code when allowed, so the compiled tests do not run the interpreter", () => {
    const plan = planMessage(APIS.fetch.request, 12, "shipped");
    expect(compileDecoder(plan, "Fetch")?.toString()).toContain("r.compactArrayLength");
    expect(compileEncoder(plan, "Fetch")?.toString()).toContain("w.compactArrayLength");
  });

  test("falls back to the interpreter when code generation is forbidden", () => {
    vi.stubGlobal(
      "Function",
      // oxlint-disable-next-line typescript/no-extraneous-class -- it is called with new.
      class {
        constructor() {
          throw new EvalError("Code generation from strings disallowed for this context");
        }
      },
    );
    const plan = planMessage(sample, 0, "shipped");
    expect(compileDecoder(plan, "Sample")).toBeNull();
    expect(compileEncoder(plan, "Sample")).toBeNull();
    const codec = makeCodec(sample, 0);
    expect(codec.decode(codec.encode({ id: 1, name: "x" }))).toMatchObject({ id: 1, name: "x" });
  });
});

test("encodes a request without its optional fields, but not without a required one", () => {
  const request: Encodable<typeof APIS.fetch.request> = {
    maxWaitMs: 1,
    minBytes: 1,
    topics: [{ topicId: ZERO_UUID, partitions: [] }],
    forgottenTopicsData: [],
  };
  expect(
    codecFor(APIS.fetch.request, 13).decode(codecFor(APIS.fetch.request, 13).encode(request)),
  ).toMatchObject(request);
  const bad = { maxWaitMs: 1, topics: [], forgottenTopicsData: [] } as unknown as typeof request;
  expect(kindOf(() => codecFor(APIS.fetch.request, 13).encode(bad))).toBe("not-encodable");
});
