import { describe, expect, test } from "vitest";
import { uuidFromBytes } from "../../../src/base/ids.ts";
import { encodeHello, type Hello, checkHello, REACHED_ITSELF } from "../../../src/rpc/hello.ts";
import { protoFile } from "../../support/proto-file.ts";

const proto = protoFile("src/rpc/hello.proto").message("Hello");

function helloOf(nodeId: number, overrides: Partial<Hello> = {}): Hello {
  return {
    clusterId: "4L6g3nShT-eMCtK--X86sw",
    nodeId,
    directoryId: uuidFromBytes(Buffer.alloc(16, nodeId)),
    brokerEpoch: 2 ** 45,
    address: { host: "10.0.0.7", port: 9093 },
    ...overrides,
  };
}

function messageOf(bytes: Buffer): string {
  const result = checkHello(bytes, helloOf(2));
  return result.kind === "rejected" ? result.message : "a peer";
}

describe("hello", () => {
  test.each([
    helloOf(1),
    helloOf(0, { brokerEpoch: 0, address: { host: "", port: 1 } }),
    helloOf(3, { brokerEpoch: null, address: null }),
  ])("accepts node %# of the same cluster", (hello) => {
    expect(checkHello(encodeHello(hello), helloOf(2))).toEqual({ kind: "peer", hello });
    const throughProto = proto.encode(proto.decode(encodeHello(hello)));
    expect(checkHello(throughProto, helloOf(2))).toEqual({ kind: "peer", hello });
  });

  test("accepts the pinned bytes of protocol version 1", () => {
    const pinned = Buffer.from(
      "08011216344c3667336e5368542d654d43744b2d2d583836737718012210010101010101010101010101010101012880808080808008320831302e302e302e37388547",
      "hex",
    );
    expect(checkHello(pinned, helloOf(2))).toEqual({ kind: "peer", hello: helloOf(1) });
  });

  test("writes each value to the right field of hello.proto", () => {
    expect(proto.decode(encodeHello(helloOf(1)))).toMatchObject({
      protocolVersion: 1,
      clusterId: "4L6g3nShT-eMCtK--X86sw",
      nodeId: 1,
      directoryId: Buffer.alloc(16, 1),
      brokerEpoch: 2 ** 45,
      host: "10.0.0.7",
      port: 9093,
    });
  });

  test("rejects another cluster without revealing the local cluster id", () => {
    expect(messageOf(encodeHello(helloOf(1, { clusterId: "other" })))).toBe(
      "node 1 belongs to cluster other, but node 2 has a different cluster id",
    );
  });

  test("rejects another protocol version before checking other fields", () => {
    expect(messageOf(proto.encode({ protocolVersion: 2, nodeId: 1 }))).toBe(
      "node 1 uses version 2 of the protocol between nodes, but node 2 uses version 1; run the same release of Holdfast on both",
    );
  });

  test("rejects a node with this node's id", () => {
    const directoryId = uuidFromBytes(Buffer.alloc(16, 99));
    expect(messageOf(encodeHello(helloOf(2, { directoryId })))).toContain(
      "two nodes have node.id=2",
    );
    expect(messageOf(encodeHello(helloOf(2)))).toBe(REACHED_ITSELF);
  });

  test.each(["", "00", "ffffffff", "08", "1801", "474554202f20485454502f312e31"])(
    "rejects the malformed handshake '%s'",
    (hex) => {
      expect(checkHello(Buffer.from(hex, "hex"), helloOf(2)).kind).toBe("rejected");
    },
  );

  test.each(["a\0b", "a b", "a\nb", "a/b", "a@b", "[::1]", "é", "a".repeat(256)])(
    "rejects the invalid host %j",
    (host) => {
      const hello = helloOf(1, { address: { host, port: 9093 } });
      expect(messageOf(encodeHello(hello))).toContain("invalid handshake");
    },
  );

  test.each(["node_1.example-2.com", "::1", "fe80::1%eth0"])("accepts the host %s", (host) => {
    expect(messageOf(encodeHello(helloOf(1, { address: { host, port: 9093 } })))).toBe("a peer");
  });

  test("rejects a node id that does not fit into an int32", () => {
    expect(messageOf(encodeHello(helloOf(2 ** 31 - 1)))).toBe("a peer");
    expect(messageOf(encodeHello(helloOf(2 ** 31)))).toContain("invalid handshake");
  });

  test("rejects an invalid directory id or port", () => {
    const fields = { protocolVersion: 1, clusterId: helloOf(1).clusterId, nodeId: 1 };
    expect(messageOf(proto.encode({ ...fields, directoryId: Buffer.alloc(3) }))).toContain(
      "invalid handshake",
    );
    const directoryId = Buffer.alloc(16, 1);
    expect(messageOf(proto.encode({ ...fields, directoryId, port: 70_000 }))).toContain(
      "invalid handshake",
    );
  });
});
