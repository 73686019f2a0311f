import { expect, test } from "vitest";
import { uuidFromBytes } from "../../../src/base/ids.ts";
import { SILENT_LOGGER } from "../../../src/base/logger.ts";
import { encodeHello, type Hello, checkHello } from "../../../src/rpc/hello.ts";
import { PeerLink } from "../../../src/rpc/peer-link.ts";
import { SimNodes } from "../../support/sim-nodes.ts";
import { RecordingLogger } from "../server/support/recording-logger.ts";

const ADDRESS = { host: "there", port: 9093 };

function helloOf(nodeId: number): Hello {
  const directoryId = uuidFromBytes(Buffer.alloc(16, nodeId));
  const clusterId = "4L6g3nShT-eMCtK--X86sw";
  return { clusterId, nodeId, directoryId, brokerEpoch: 7, address: ADDRESS };
}

test.each([
  ["reaches an expected node whose host name resolved to this node for a while", 1, 1],
  ["stops retrying a bootstrap address that is this node's own", null, null],
])("%s", async (_name, nodeId, foundId) => {
  const nodes = new SimNodes();
  let server = helloOf(2);
  const service = (opening: { readonly bytes: Buffer }) => {
    const result = checkHello(opening.bytes, server);
    if (result.kind === "rejected") return { kind: "rejected", message: result.message } as const;
    const onStream = () => ({ onMessage: () => undefined, onEnd: () => undefined });
    return { kind: "admitted", response: encodeHello(server), onStream } as const;
  };
  await nodes.process("there").rpc.listen(ADDRESS, new Map([["s", service]]));
  const { rpc, clock } = nodes.process("here");
  const link = new PeerLink(
    { rpc, clock, random: nodes.random, logger: SILENT_LOGGER },
    { service: "s", address: ADDRESS, nodeId, hello: () => helloOf(2) },
    { onMessage: () => undefined, onEnd: () => undefined },
  );
  link.start();
  await nodes.runFor(10_000);
  expect(link.peer).toBeNull();
  server = helloOf(1);
  await nodes.runFor(5_000);
  expect(link.peer?.nodeId ?? null).toBe(foundId);
});

test("logs an unreachable peer once a minute, with the config that supplied its address", async () => {
  const nodes = new SimNodes();
  const logger = new RecordingLogger();
  const { rpc, clock } = nodes.process("here");
  const address = { ...ADDRESS, source: "controller.quorum.voters" };
  new PeerLink(
    { rpc, clock, random: nodes.random, logger },
    { service: "s", address, nodeId: 1, hello: () => helloOf(2) },
    { onMessage: () => undefined, onEnd: () => undefined },
  ).start();
  await nodes.runFor(4_000);
  expect(logger.lines).toEqual([]);
  await nodes.runFor(50_000);
  expect(logger.lines.map(({ message }) => message)).toEqual([
    expect.stringContaining("Cannot reach node 1 at there:9093 (from controller.quorum.voters)"),
  ]);
  await nodes.runFor(20_000);
  expect(logger.lines).toHaveLength(2);
});

test("logs the loss of an open stream, but not each failed attempt to replace it", async () => {
  const nodes = new SimNodes();
  const logger = new RecordingLogger();
  const listener = { onMessage: () => undefined, onEnd: () => undefined };
  const admission = {
    kind: "admitted",
    response: encodeHello(helloOf(1)),
    onStream: () => listener,
  } as const;
  const server = await nodes
    .process("there")
    .rpc.listen(ADDRESS, new Map([["s", () => admission]]));
  const { rpc, clock } = nodes.process("here");
  new PeerLink(
    { rpc, clock, random: nodes.random, logger },
    { service: "s", address: ADDRESS, nodeId: 1, hello: () => helloOf(2) },
    listener,
  ).start();
  await nodes.runFor(1_000);
  await server.close();
  await nodes.runFor(4_000);
  expect(logger.lines.map(({ message }) => message)).toEqual([
    expect.stringMatching(/^Lost the connection to node 1: .* ping .* 1 Mbit/),
  ]);
});
