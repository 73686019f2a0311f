import { describe, expect, test } from "vitest";
import {
  GrpcWireError,
  MessageReader,
  prefixOf,
  statusHeaders,
  statusOf,
} from "../../../src/rpc/grpc-wire.ts";
import { fc } from "../../support/fast-check.ts";

function readerWith(hex: string): MessageReader {
  const reader = new MessageReader(100);
  reader.push(Buffer.from(hex, "hex"));
  return reader;
}

describe("the messages of a gRPC call", () => {
  test("come out as they went in, however the bytes are cut", () => {
    const message = fc.uint8Array({ maxLength: 100 }).map((bytes) => Buffer.from(bytes));
    const cuts = fc.infiniteStream(fc.integer({ min: 0, max: 30 }));
    fc.assert(
      fc.property(fc.array(message), cuts, (messages, lengths) => {
        let rest = Buffer.concat(messages.flatMap((one) => [prefixOf(one), one]));
        const reader = new MessageReader(100);
        const found: Buffer[] = [];
        for (const length of lengths) {
          if (rest.length === 0) break;
          reader.push(rest.subarray(0, length));
          rest = rest.subarray(length);
          for (let one = reader.next(); one !== null; one = reader.next()) found.push(one);
        }
        expect(found).toEqual(messages);
        expect(reader.isInMessage).toBe(false);
      }),
    );
  });

  test.each(["00", "0000000002", "0000000002ff"])("%s is the beginning of one", (hex) => {
    const reader = readerWith(hex);
    expect([reader.next(), reader.isInMessage]).toEqual([null, true]);
  });

  test.each([
    ["compressed", "0100000000"],
    ["too long", "0000000065"],
    ["as long as can be said", "00ffffffff"],
  ])("one that is %s is refused by its prefix", (_what, hex) => {
    expect(() => readerWith(hex).next()).toThrow(GrpcWireError);
  });
});

describe("the status of a gRPC call", () => {
  test("takes any text, in printable ASCII", () => {
    fc.assert(
      fc.property(fc.string({ unit: "binary" }), (message) => {
        const headers = statusHeaders(7, message);
        expect(headers["grpc-message"]).toMatch(/^[!-~]*$/);
        expect(statusOf(headers)).toEqual({ code: 7, message });
      }),
    );
    expect(statusOf(statusHeaders(7, "\ud800"))?.message).toBe("\ufffd");
  });

  test("is cut where it would not fit into a header", () => {
    expect(statusHeaders(7, "€".repeat(30_000))["grpc-message"]!.length).toBeLessThan(16 * 1024);
  });

  test("that is badly encoded is shown as it is", () => {
    expect(statusOf({ "grpc-status": "7", "grpc-message": "100%" })?.message).toBe("100%");
  });
});
