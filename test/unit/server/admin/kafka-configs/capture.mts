// Sends every case, in order, to a fresh Apache Kafka node (test/bench/kafka/single.sh start) and
// records the responses. Kafka's config documentation is not requested.
//
// Usage: npx tsx test/unit/server/admin/kafka-configs/capture.mts [PORT]
import { writeFileSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { gzipSync } from "node:zlib";
import { ConnectionError } from "../../../../../src/client/connection-error.ts";
import type { Api } from "../../../../../src/protocol/apis.ts";
import type { Encodable, Message } from "../../../../../src/protocol/codec/schema.ts";
import { connectTo } from "../../../../support/connect.ts";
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

/** Sends one request on a new connection. Resolves to null if the broker closes it without responding. */
async function send({ api, version, request }: Case): Promise<unknown> {
  const connection = await connectTo(PORT);
  try {
    return await connection.request(
      RECORDED_APIS[api] as Api,
      version,
      request as Encodable<Message>,
    );
  } catch (error) {
    if (error instanceof ConnectionError && error.failure.kind === "closed") return null;
    throw error;
  } finally {
    connection.close();
  }
}
