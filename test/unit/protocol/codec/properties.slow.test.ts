import { fc } from "../../../support/fast-check.ts";
import { volume } from "../../../support/volume.ts";
import { isDeepStrictEqual } from "node:util";
import { describe, expect, test } from "vitest";
import { type Codec, makeCodec } from "../../../../src/protocol/codec/codec.ts";
import { ProtocolError } from "../../../../src/protocol/errors/kafka-error.ts";
import { planMessage } from "../../../../src/protocol/codec/plan.ts";
import type { Message } from "../../../../src/protocol/codec/schema.ts";
import { everyMessage, structArbitrary } from "./arbitrary.ts";

/** Max positions at which one message is truncated or corrupted. They are spread evenly over it. */
const MAX_POSITIONS = 60;

describe.each(everyMessage())("$message.name v$version", ({ message, version }) => {
  const compiled: Codec<Message> = makeCodec(message, version);
  const interpreted: Codec<Message> = makeCodec(message, version, { interpreted: true });
  const values = structArbitrary(planMessage(message, version, "shipped"));

  test("round-trips through both codecs, which produce the same bytes", async () => {
    await fc.assert(
      fc.property(values, (value) => {
        const bytes = compiled.encode(value as never);
        expect(interpreted.encode(value as never).equals(bytes)).toBe(true);
        for (const codec of [compiled, interpreted]) {
          const decoded = codec.decode(bytes);
          if (!isDeepStrictEqual(decoded, value)) expect(decoded).toStrictEqual(value);
        }
      }),
      { numRuns: volume(8) },
    );
  });

  test("throws ProtocolError for a truncated message or trailing bytes", async () => {
    await fc.assert(
      fc.property(values, (value) => {
        const bytes = compiled.encode(value as never);
        for (const length of positionsIn(bytes.length)) {
          for (const codec of [compiled, interpreted]) {
            expect(outcome(codec, bytes.subarray(0, length)), `truncated at ${length}`).toBe(
              "rejected",
            );
          }
        }
        const longer = Buffer.concat([bytes, Buffer.of(0)]);
        expect(outcome(compiled, longer)).toBe("rejected");
        expect(outcome(interpreted, longer)).toBe("rejected");
      }),
      { numRuns: volume(2) },
    );
  });

  test("gives the same value or ProtocolError in both codecs when a byte is corrupted", async () => {
    await fc.assert(
      fc.property(values, fc.integer({ min: 1, max: 255 }), (value, difference) => {
        const bytes = compiled.encode(value as never);
        for (const position of positionsIn(bytes.length)) {
          const corrupt = Buffer.from(bytes);
          corrupt[position]! ^= difference;
          const one = outcome(compiled, corrupt);
          const other = outcome(interpreted, corrupt);
          if (!isDeepStrictEqual(one, other)) expect(one, `byte ${position}`).toStrictEqual(other);
        }
      }),
      { numRuns: volume(2) },
    );
  });
});

function positionsIn(length: number): number[] {
  const step = Math.max(1, length / MAX_POSITIONS);
  const count = Math.min(length, MAX_POSITIONS);
  return Array.from({ length: count }, (_, index) => Math.floor(index * step));
}

/** Returns the decoded value, or "rejected" on a ProtocolError. Any other error fails the test. */
function outcome(codec: Codec<Message>, bytes: Buffer): unknown {
  try {
    return codec.decode(bytes);
  } catch (error) {
    if (error instanceof ProtocolError) return "rejected";
    throw error;
  }
}
