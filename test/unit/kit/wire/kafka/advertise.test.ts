import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { buffer } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import type { Address } from "../../../../../src/base/address.ts";
import { ignore } from "../../../../../src/base/ignore.ts";
import { advertiseOn } from "../../../../../src/kit/wire/kafka/advertise.ts";
import { TcpRelay } from "../../../../../src/kit/wire/tcp-relay.ts";
import { APIS } from "../../../../../src/protocol/apis.ts";
import { encodeRequestFrame, encodeResponseFrame } from "../../../../../src/protocol/header.ts";

const host = "127.0.0.1";
const client = (correlationId: number) => ({ correlationId, clientId: null });

/** Resolves with what a client receives from a broker that sends `responses` after the last request. */
async function exchange(requests: Buffer, responses: Buffer): Promise<Buffer> {
  const broker = createServer({ allowHalfOpen: true }, (socket) =>
    socket
      .on("error", ignore)
      .on("end", () => socket.end(responses))
      .resume(),
  );
  await once(broker.listen(0, host), "listening");
  const relay = new TcpRelay();
  onTestFinished(() => relay.close().finally(() => broker.close()));
  const port = await relay.listen({ host, port: 0 }, (_client, connection) => {
    advertiseOn(connection, (nodeId) => ({ host: "forwarder", port: 7000 + nodeId }));
    return Promise.resolve({ upstreams: [{ host, port: (broker.address() as AddressInfo).port }] });
  });
  return buffer(connect(port, host).end(requests));
}

test("replaces the addresses in pipelined responses, and nothing else", async () => {
  const produce = { transactionalId: null, timeoutMs: 1, topicData: [] };
  const requests = [
    encodeRequestFrame(APIS.produce, 10, client(1), { acks: 0, ...produce }),
    encodeRequestFrame(APIS.apiVersions, 0, client(2), {}),
    encodeRequestFrame(APIS.metadata, 12, client(3), {
      topics: [],
      includeTopicAuthorizedOperations: false,
    }),
    encodeRequestFrame(APIS.produce, 10, client(4), { acks: -1, ...produce }),
  ];
  const responsesWith = (address: Address): Buffer => {
    const brokers = [{ nodeId: 2, rack: null, ...address }];
    return Buffer.concat([
      ...encodeResponseFrame(APIS.apiVersions, 0, 2, { errorCode: 0, apiKeys: [] }),
      ...encodeResponseFrame(APIS.metadata, 12, 3, { brokers, clusterId: host, topics: [] }),
      ...encodeResponseFrame(APIS.produce, 10, 4, { responses: [], nodeEndpoints: brokers }),
    ]);
  };
  const received = await exchange(Buffer.concat(requests.flat()), responsesWith({ host, port: 1 }));
  expect(received).toEqual(responsesWith({ host: "forwarder", port: 7002 }));
});

test("disconnects a client of another protocol", async () => {
  const request = Buffer.from("GET / HTTP/1.1\r\n\r\n");
  await expect(exchange(request, Buffer.alloc(0))).rejects.toThrow("ECONNRESET");
});
