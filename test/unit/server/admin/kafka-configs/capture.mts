// Sends every case, in order, to a fresh Apache Kafka node (test/bench/kafka/single.sh start) and
// records the responses. Kafka's config documentation is not requested.
//
// Usage: npx tsx test/unit/server/admin/kafka-configs/capture.mts [PORT]
import { writeFileSync } from "node:fs";
import { connect } from "node:net";
import { setTimeout } from "node:timers/promises";
import { gzipSync } from "node:zlib";
import { codecFor } from "../../../../../src/protocol/codec/codec.ts";
import { decodeResponseHeader, encodeRequestFrame } from "../../../../../src/protocol/header.ts";
import type { Encodable, Message } from "../../../../../src/protocol/codec/schema.ts";
import { CASES, type Case } from "./cases.ts";
import { RECORDED_APIS, type RecordedResponse } from "./record.ts";

const PORT = Number(process.argv[2] ?? 19092);

const responses: RecordedResponse[] = [];
for (const each of CASES) {
  responses.push({ name: each.name, response: await send(each) });
  // Kafka responds before the broker has applied the change, and gives no signal when it has.
  if (each.api !== "describeConfigs") await setTimeout(500);
}
const lines = responses.map((response) => JSON.stringify(response)).join("\n");
// Normalize the data directory, which differs between runs.
const logDirs = /"name":"log\.dirs","value":"([^"]+)"/.exec(lines)?.[1] ?? "/data/kafka";
writeFileSync(
  "test/unit/server/admin/kafka-configs/kafka-4.3.1.jsonl.gz",
  gzipSync(`${lines.replaceAll(logDirs, "/data/kafka")}\n`),
);

async function send({ api, version, request }: Case): Promise<unknown> {
  const { request: message, response } = RECORDED_APIS[api];
  const frame = await exchange(
    Buffer.concat(
      encodeRequestFrame(
        { ...RECORDED_APIS[api], request: message as Message },
        version,
        { correlationId: 1, clientId: "capture" },
        request as Encodable<Message>,
      ),
    ),
  );
  if (frame === null) return null;
  const { bodyOffset } = decodeResponseHeader(frame, RECORDED_APIS[api], version);
  return codecFor(response as Message, version).decode(frame, bodyOffset);
}

/**
 * Sends one request on a new connection. Resolves to null if the broker closes it without
 * responding.
 */
function exchange(bytes: Buffer): Promise<Buffer | null> {
  return new Promise((resolve, reject) => {
    const socket = connect(PORT, "127.0.0.1", () => socket.write(bytes));
    let received = Buffer.alloc(0);
    socket.on("data", (chunk) => {
      received = Buffer.concat([received, chunk]);
      if (received.length < 4 || received.length < 4 + received.readInt32BE(0)) return;
      socket.destroy();
      resolve(received.subarray(4));
    });
    socket.on("close", () => resolve(null));
    socket.on("error", reject);
  });
}
