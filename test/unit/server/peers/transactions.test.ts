import { describe, expect, test } from "vitest";
import { uuidFromBytes } from "../../../../src/base/ids.ts";
import { ignore } from "../../../../src/base/ignore.ts";
import type { WideInt64 } from "../../../../src/base/int64.ts";
import type { Rpc, RpcEnd } from "../../../../src/base/rpc.ts";
import { TimerQueue } from "../../../../src/base/timer-queue.ts";
import type { KafkaError } from "../../../../src/protocol/errors/kafka-error.ts";
import { encodeHello, type Hello } from "../../../../src/rpc/hello.ts";
import { CallClient } from "../../../../src/server/peers/call-client.ts";
import { CallServer } from "../../../../src/server/peers/call-server.ts";
import { MAX_CALLS } from "../../../../src/server/peers/calls.ts";
import {
  TRANSACTION_CALLS,
  TRANSACTIONS_SERVICE,
} from "../../../../src/server/peers/transaction-calls.ts";
import { Calls } from "../../../../src/server/peers/calls.generated.ts";
import type { TransactionPeer } from "../../../../src/server/transaction/contract.ts";
import { SimNodes } from "../../../support/sim-nodes.ts";

const ADDRESS = { host: "node-1", port: 9093 };

function helloOf(nodeId: number): Hello {
  const directoryId = uuidFromBytes(Buffer.alloc(16, nodeId));
  const clusterId = "4L6g3nShT-eMCtK--X86sw";
  return { clusterId, nodeId, directoryId, brokerEpoch: 1, address: null };
}

function peerOf(client: CallClient): TransactionPeer {
  return TRANSACTION_CALLS.remote((...call) => client.call(...call));
}

/** Starts broker 1, which responds to a marker when the test says so, and a client on broker 2. */
async function setUp() {
  const nodes = new SimNodes();
  const received: { readonly producerId: WideInt64; readonly respond: () => void }[] = [];
  const local: TransactionPeer = {
    addPartitionsToTxn: ({ transactions }) =>
      Promise.resolve({
        throttleTimeMs: 0,
        errorCode: transactions.length,
        resultsByTransaction: [],
        resultsByTopicV3AndBelow: [],
      }),
    writeTxnMarkers: ({ markers }) =>
      new Promise((resolve) => {
        const { producerId } = markers[0]!;
        const respond = () => resolve({ markers: [{ producerId, topics: [] }] });
        received.push({ producerId, respond });
      }),
  };
  const startServer = async () => {
    const { rpc, clock } = nodes.process(ADDRESS.host);
    const { service } = new CallServer({
      clock,
      execute: (call) => TRANSACTION_CALLS.execute(local, call),
      hello: () => helloOf(1),
    });
    await rpc.listen(ADDRESS, new Map([[TRANSACTIONS_SERVICE, service]]));
    return rpc;
  };
  const server = await startServer();
  const { rpc: host, clock } = nodes.process("node-2");
  const sent: Buffer[] = [];
  const rpc: Pick<Rpc, "open"> = {
    open: (address, service, opening, listener) => {
      const stream = host.open(address, service, opening, listener);
      const send = stream.send.bind(stream);
      stream.send = (message) => {
        sent.push(message);
        send(message);
      };
      return stream;
    },
  };
  const timers = new TimerQueue(clock);
  const dependencies = {
    service: TRANSACTION_CALLS,
    rpc,
    clock,
    timers,
    hello: () => helloOf(2),
    addressOf: () => ADDRESS,
  };
  const client = new CallClient(dependencies, 1);
  /** The producer id in each response, or the error, in the order of arrival. */
  const results: (WideInt64 | string)[] = [];
  const sendMarker = (producerId: number, to = client): void => {
    const fields = { producerEpoch: 0, coordinatorEpoch: 0, transactionVersion: 2, topics: [] };
    peerOf(to)
      .writeTxnMarkers({ markers: [{ producerId, transactionResult: true, ...fields }] })
      .then(
        ({ markers }) => results.push(markers[0]!.producerId),
        (error: unknown) => results.push((error as KafkaError).errorName),
      );
  };
  const parts = { nodes, server, startServer, dependencies, client };
  return { ...parts, received, sent, results, sendMarker };
}

describe("the transactions stream", () => {
  test("sends the requests of one tick in one message, and completes each on its own", async () => {
    const { nodes, received, sent, results, sendMarker } = await setUp();
    for (const producerId of [1, 2, 3]) sendMarker(producerId);
    await nodes.until(() => received.length === 3);
    expect(received.map(({ producerId }) => producerId)).toEqual([1, 2, 3]);
    expect(sent).toHaveLength(1);
    received[2]!.respond();
    await nodes.until(() => results.length === 1);
    expect(results).toEqual([3]);
  });

  test("carries AddPartitionsToTxn with the fields that brokers use", async () => {
    const { nodes, client } = await setUp();
    const producer = { transactionalId: "id", producerId: 1, producerEpoch: 0 };
    const response = peerOf(client).addPartitionsToTxn(
      {
        transactions: [{ ...producer, verifyOnly: true, topics: [] }],
        v3AndBelowTransactionalId: "",
        v3AndBelowProducerId: 0,
        v3AndBelowProducerEpoch: 0,
        v3AndBelowTopics: [],
      },
      [],
    );
    await nodes.runFor(1_000);
    expect(await response).toMatchObject({ errorCode: 1 });
  });

  test("fails pending requests when the peer exits, and reconnects for the next one", async () => {
    const { nodes, server, startServer, received, results, sendMarker } = await setUp();
    sendMarker(1);
    await nodes.until(() => received.length === 1);
    server.kill();
    await nodes.until(() => results.length === 1);
    await startServer();
    sendMarker(2);
    await nodes.until(() => received.length === 2);
    received[1]!.respond();
    await nodes.until(() => results.length === 2);
    expect(results).toEqual(["NETWORK_EXCEPTION", 2]);
  });

  test("times out a request, and ignores its late response", async () => {
    const { nodes, received, results, sendMarker } = await setUp();
    sendMarker(1);
    await nodes.runFor(TRANSACTION_CALLS.timeoutMs + 1);
    received[0]!.respond();
    await nodes.runFor(1_000);
    expect(results).toEqual(["REQUEST_TIMED_OUT"]);
  });

  test("aborts a broker's old stream when it opens a new one", async () => {
    const { nodes, dependencies, received, results, sendMarker } = await setUp();
    sendMarker(1);
    await nodes.until(() => received.length === 1);
    sendMarker(2, new CallClient(dependencies, 1));
    await nodes.until(() => results.length === 1 && received.length === 2);
    expect(results).toEqual(["NETWORK_EXCEPTION"]);
  });

  test("sends nothing to another node at the broker's address", async () => {
    const { nodes, dependencies, sent, results, sendMarker } = await setUp();
    sendMarker(1, new CallClient(dependencies, 3));
    await nodes.until(() => results.length === 1);
    expect([results, sent]).toEqual([["NETWORK_EXCEPTION"], []]);
  });

  test("limits the pending requests, and fails them when it is closed", async () => {
    const { nodes, client, results, sendMarker } = await setUp();
    for (let count = 0; count <= MAX_CALLS; count += 1) sendMarker(count);
    await nodes.until(() => results.length > 0);
    expect(results).toEqual(["NETWORK_EXCEPTION"]);
    client.close();
    await nodes.runFor(1);
    expect(results).toHaveLength(MAX_CALLS + 1);
  });

  test.each([
    ["an unknown API", { apiKey: 0, apiVersion: 9 }],
    ["an unknown version", { apiKey: 27, apiVersion: 9 }],
    ["a truncated body", { apiKey: 27, apiVersion: 2 }],
  ])("is aborted by %s", async (_name, fields) => {
    const { nodes, dependencies } = await setUp();
    const ends: RpcEnd[] = [];
    const listener = { onMessage: ignore, onEnd: (end: RpcEnd) => void ends.push(end) };
    const calls = [{ correlationId: 1, body: Buffer.alloc(0), topicIds: [], ...fields }];
    dependencies.rpc
      .open(ADDRESS, TRANSACTIONS_SERVICE, encodeHello(helloOf(2)), listener)
      .send(Calls.encode({ calls }));
    await nodes.runFor(1_000);
    expect(ends).toHaveLength(1);
  });
});
