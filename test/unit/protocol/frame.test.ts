import { randomBytes } from "node:crypto";
import { fc } from "../../support/fast-check.ts";
import { describe, expect, test } from "vitest";
import { BufferPool } from "../../../src/base/buffer-pool.ts";
import { ProtocolError } from "../../../src/protocol/errors/kafka-error.ts";
import { FrameDecoder } from "../../../src/protocol/frame.ts";

function framed(...bodies: readonly Buffer[]): Buffer {
  return Buffer.concat(
    bodies.flatMap((body) => {
      const size = Buffer.alloc(4);
      size.writeInt32BE(body.length);
      return [size, body];
    }),
  );
}

describe("frames", () => {
  test("are not overwritten by later reads", () => {
    const decoder = new FrameDecoder(100);
    const chunk = framed(Buffer.from("one"), Buffer.alloc(0), Buffer.from("three"));
    const first = decoder.push(chunk);
    chunk.fill(0);
    const second = decoder.push(framed(Buffer.from("other"), Buffer.from("bytes")));
    expect(first.map(String)).toEqual(["one", "", "three"]);
    expect(second.map(String)).toEqual(["other", "bytes"]);
  });

  test("are the same wherever the stream is split", async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.uint8Array({ maxLength: 9000, size: "max" }), { maxLength: 5 }),
        fc.array(fc.integer({ min: 1, max: 6000 }), { minLength: 1, maxLength: 40 }),
        (bodies, steps) => {
          const stream = framed(...bodies.map((body) => Buffer.from(body)));
          const decoder = new FrameDecoder(10_000);
          const frames: Buffer[] = [];
          for (let start = 0, step = 0; start < stream.length; step += 1) {
            const end = start + steps[step % steps.length]!;
            frames.push(...decoder.push(stream.subarray(start, end)));
            start = end;
          }
          const wanted = bodies.map((body) => Buffer.from(body).toString("hex"));
          expect(frames.map((frame) => frame.toString("hex"))).toEqual(wanted);
          expect(decoder.pendingBytes).toBe(0);
        },
      ),
    );
  });

  test("that arrive byte by byte use memory in proportion to the bytes received", () => {
    const body = Buffer.alloc(200_000, 1);
    const stream = framed(body);
    const decoder = new FrameDecoder(body.length);
    let isLittle = true;
    for (let at = 0; at < stream.length - 1; at += 1) {
      const frames = decoder.push(stream.subarray(at, at + 1));
      isLittle &&= frames.length === 0;
      isLittle &&= decoder.allocatedBytes <= 1024 + 16 * decoder.pendingBytes;
    }
    expect(isLittle).toBe(true);
    const frames = decoder.push(stream.subarray(-1));
    expect(frames).toHaveLength(1);
    expect(frames[0]!.equals(body)).toBe(true);
    expect(decoder.allocatedBytes).toBe(0);
  });

  test("allocate almost nothing when only their size has arrived", () => {
    const decoder = new FrameDecoder(100 * 1024 * 1024);
    decoder.push(Buffer.from("06400000", "hex"));
    expect(decoder.allocatedBytes).toBe(1024);
  });

  test("that are large are assembled in a pooled buffer, without the next frame", () => {
    const pool = new BufferPool({ maxFreeBytes: 1024 * 1024 });
    const decoder = new FrameDecoder(1024 * 1024, pool);
    const body = randomBytes(500_000);
    const stream = framed(body, Buffer.from("next"));
    expect(decoder.push(stream.subarray(0, 60_000))).toEqual([]);
    expect(decoder.allocatedBytes).toBe(500_000);
    const [large] = decoder.push(stream.subarray(60_000, 500_004));
    expect(large!.equals(body)).toBe(true);
    expect(decoder.push(stream.subarray(500_004)).map(String)).toEqual(["next"]);
    pool.release(large!);
    expect(pool.freeBytes).toBeGreaterThan(500_000);
  });

  test("that never complete return their buffer to the pool", () => {
    const pool = new BufferPool({ maxFreeBytes: 1024 * 1024 });
    const decoder = new FrameDecoder(1024 * 1024, pool);
    decoder.push(framed(Buffer.alloc(500_000)).subarray(0, 60_000));
    decoder.close();
    expect(pool.freeBytes).toBeGreaterThan(500_000);
    expect(decoder.push(framed(Buffer.from("next"))).map(String)).toEqual(["next"]);
  });

  test.each([
    ["ffffffff", "malformed"],
    ["80000000", "malformed"],
    ["00000065", "too-large"],
    ["7fffffff", "too-large"],
  ])("of size %s are rejected as soon as the size arrives: %s", (prefix, kind) => {
    const bytes = Buffer.from(prefix, "hex");
    for (const split of [0, 1, 3]) {
      const decoder = new FrameDecoder(100);
      decoder.push(bytes.subarray(0, split));
      let error: unknown;
      try {
        decoder.push(bytes.subarray(split));
      } catch (thrown) {
        error = thrown;
      }
      expect(error).toBeInstanceOf(ProtocolError);
      expect(error).toMatchObject({ kind });
    }
  });

  test("of exactly the max size are accepted", () => {
    expect(new FrameDecoder(100).push(framed(Buffer.alloc(100)))).toHaveLength(1);
  });
});
