import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { RegistryClient } from "../../../../../src/run/application/delivery/common/registry-client.ts";
import { readSchema } from "../../../../../src/run/application/delivery/common/schema-file.ts";
import { digestOf } from "../../../../../src/run/application/delivery/common/text.ts";
import { Inputs } from "../../../../../src/run/application/delivery/feeds/inputs.ts";
import { SchemaFetcher } from "../../../../../src/run/application/delivery/sinks/schema-fetcher.ts";
import {
  checkSchemaFiles,
  type DeliveryOptions,
  deliverySpecOf,
} from "../../../../../src/run/application/delivery/spec.ts";
import { IdMatcher } from "../../../../../src/audit/checks/evidence/id-matcher.ts";
import { Decoder } from "../../../../../src/audit/codecs/decoder.ts";
import { headerOf } from "../../../../../src/audit/codecs/wire-format.ts";
import { startSchemaRegistry } from "../../../../../src/kit/targets/schema-registry/server.ts";
import type { RunEvent } from "../../../../../src/timeline/run-events.ts";
import { ManualClock } from "../../../../support/manual-clock.ts";
import { trackerOf } from "./support.ts";

const ID = "31234567890120";
const SCHEMAS = "test/unit/audit/codecs/schemas";
const feed = "topic:orders";
const schema = `${SCHEMAS}/order.proto#Events.Order`;

function inputsOf(options: DeliveryOptions, clock = new ManualClock()): Inputs {
  const { templates, schemas } = deliverySpecOf({ feed, ...options });
  return new Inputs(templates, schemas, clock);
}

async function startRegistry() {
  const server = await startSchemaRegistry({}, null);
  onTestFinished(() => server.close());
  return { server, registry: new RegistryClient(server.url) };
}

function fileWith(name: string, text: string): string {
  const folder = mkdtempSync(join(tmpdir(), "holdfast-schema-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, name), text);
  return join(folder, name);
}

test("{uuid} is a UUID that stands for the id", () => {
  const { value } = inputsOf({ key: "a", value: "{uuid}" }).textOf(ID);
  expect(value).toMatch(/^[\da-f]{8}-[\da-f]{4}-4[\da-f]{3}-8[\da-f]{3}-[\da-f]{12}$/);
  const digits = value.replaceAll("-", "");
  for (const form of [value, value.toUpperCase(), digits, Buffer.from(digits, "hex")])
    expect(IdMatcher.of(["31234567890119", ID]).find([form])).toEqual([1]);
});

test("{key} is shared by three consecutive inputs, and is not an id", () => {
  const inputs = inputsOf({ key: "{key}", value: "{id} {key}" });
  const ids = Array.from({ length: 7 }, (_, at) => String(30_000_000_000_003 + at));
  expect(ids.map((id) => inputs.textOf(id).key).join()).toBe("1,1,1,2,2,2,3");
  expect(inputs.textOf(ID).value).toBe(`${ID} 411522630040`);
});

test.for([
  ["{key}", true],
  ["customer-1", true],
  ["{key}-{id}", false],
] as const)("the key %s recurs: %s", ([key, recurs]) => {
  expect(inputsOf({ key }).hasRecurringKeys).toBe(recurs);
});

test("{now} is the time at which an input was first made", async () => {
  const clock = new ManualClock();
  const inputs = inputsOf({ value: "{id} {now}" }, clock);
  const startMs = clock.wallMs();
  inputs.textOf(ID);
  await clock.advance(5);
  expect(inputs.textOf(ID).value).toBe(`${ID} ${startMs}`);
  expect(inputs.textOf("4").value).toBe(`4 ${startMs + 5}`);
});

test("outputs that differ only in bytes that are not UTF-8 are not identical", () => {
  expect(digestOf([Buffer.from([0x90, 3])])).not.toBe(digestOf([Buffer.from([0x8f, 3])]));
});

test("a feed registers the schemas of key and value with their references, once", async () => {
  const { registry } = await startRegistry();
  const options = { schema, keySchema: fileWith("key.avsc", '"long"') };
  const first = inputsOf(options);
  const second = inputsOf(options);
  await first.prepare(registry);
  await second.prepare(registry);
  const { key, value } = second.bytesOf(ID);
  expect(first.bytesOf(ID)).toEqual({ key, value, headers: [] });
  expect(key!.readInt32BE(1)).toBe(await registry.latestIdOf("orders-key"));
  expect(value.readInt32BE(1)).toBe(await registry.latestIdOf("orders-value"));
  expect(await registry.schemaOf(value.readInt32BE(1))).toEqual(
    readSchema({ path: resolve(SCHEMAS, "order.proto"), format: "protobuf" }),
  );
});

test.for<DeliveryOptions>([{ wireFormat: "plain" }, { feed: "http://localhost/orders" }])(
  "with %j, a value has no header and needs no registry",
  async (options) => {
    const inputs = inputsOf({ schema, ...options });
    await inputs.prepare(new RegistryClient(""));
    expect(inputs.encoding).toEqual({ format: "protobuf", hasSchemaId: false });
    expect(inputs.bytesOf(ID).value.toString("hex")).toBe("08c8c9cbea858d07");
  },
);

test("the audit finds a reported id with the schemas that the run has fetched", async () => {
  const { registry } = await startRegistry();
  const inputs = inputsOf({ schema });
  await inputs.prepare(registry);
  const record = [headerOf(99), inputs.bytesOf("4711").value];
  const live = new Decoder();
  const events = [] as RunEvent[];
  const fetcher = new SchemaFetcher(registry, live, {
    append: (fact) => void events.push({ timeMs: 0, ...fact }),
  });
  expect(IdMatcher.of(["4711"], live).find(record)).toEqual([]);
  await fetcher.fetchFor(record);
  await fetcher.fetchFor(record);
  expect(events).toHaveLength(1);
  for (const decoder of [live, await Decoder.of(events)])
    expect(IdMatcher.of(["4711"], decoder).find(record)).toEqual([0]);
});

test("each read of a record whose schema does not load is an error that names both", async () => {
  const { registry } = await startRegistry();
  const { id } = await registry.register("a", { format: "avro", text: '"Absent"', references: [] });
  const fetcher = new SchemaFetcher(registry, new Decoder(), { append: () => undefined });
  const error = `the avro schema with the id ${id} in the registry does not load: the type Absent is not defined`;
  await expect(fetcher.fetchFor([headerOf(id)])).rejects.toThrow(error);
  await expect(fetcher.fetchFor([headerOf(id)])).rejects.toThrow(error);
});

test("a built-in import needs no file, and is no reference", () => {
  const path = fileWith("a.proto", 'import "google/type/date.proto";');
  expect(readSchema({ path, format: "protobuf" }).references).toEqual([]);
});

test("a cycle in the references of the user's registry is an error", async () => {
  const references = [{ name: "A", subject: "a", version: 1 }];
  const server = createServer((_, response) => {
    response.end(JSON.stringify({ schema: '"A"', references }));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const registry = new RegistryClient(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  await expect(registry.schemaOf(7)).rejects.toThrow("schema 7 has a cycle of references");
});

test("an unreachable registry is an error that does not quote its password", async () => {
  const { server } = await startRegistry();
  await server.close();
  const schemaRegistryUrl = server.url.replace("//", "//user:secret@");
  const connect = () => ({}) as never;
  await expect(
    trackerOf({ feed, schema }, { schemaRegistryUrl, connect }).prepare(),
  ).rejects.toThrow(
    `Cannot prepare topic:orders: the schema registry at ${server.url} is not available (connect ECONNREFUSED`,
  );
});

test.for<[DeliveryOptions, string]>([
  [{ schema: "order.txt" }, 'Invalid --schema "order.txt". Use FILE.avsc,'],
  [{ schema: "absent.avsc" }, 'Invalid --schema "absent.avsc": ENOENT'],
  [
    { schema: `${SCHEMAS}/order.proto` },
    "it has several messages. Choose one of Cancellation, Events, as in FILE#Cancellation.",
  ],
  [{ schema: `${SCHEMAS}/order.proto#Refund` }, "it has no message Refund"],
  [{ schema, value: '{"no":{id}}' }, `--value does not fit --schema "${schema}": the field no is`],
  [{ schema, value: "order {id}" }, "Write it as JSON"],
  [{ keySchema: schema }, "--key does not fit --key-schema"],
  [{ keySchema: schema, guarantee: ["ordered"] }, "needs keys that repeat"],
  [{ schema, feed: "stdin" }, 'makes binary values, but each input of "stdin" is a line of text'],
  [{ schema, feed: "http://localhost", wireFormat: "confluent" }, "needs topic:NAME as --feed"],
  [{ wireFormat: "plain" }, "--wire-format needs a schema"],
  [{ schema, feed: undefined }, "--schema describes the input of --feed"],
])("rejects %j", async ([options, message]) => {
  const check = async () => checkSchemaFiles(deliverySpecOf({ feed, ...options }));
  await expect(check()).rejects.toThrow(message);
});

test.for([
  ["a.avsc", '{"type":"lnog"}', "lnog"],
  ["a.proto", 'syntax = "proto3"; message A { int64 id }', "line 1"],
  ["a.proto", 'import "absent.proto";', "absent.proto is neither beside"],
  ["a.json", '{"type":"lnog"}', "type must be"],
] as const)("rejects %s with %s", async ([name, text, reason]) => {
  await expect(
    checkSchemaFiles(deliverySpecOf({ feed, schema: fileWith(name, text) })),
  ).rejects.toThrow(new RegExp(`^Invalid --schema ".*${name}": .*${reason}`));
});

test("a line feed takes a JSON Schema", async () => {
  const path = fileWith("input", "");
  const tracker = trackerOf({ feed: `file:${path}`, schema: `${SCHEMAS}/order.json` });
  await tracker.prepare();
  tracker.startFeed();
  await tracker.finish();
  expect(readFileSync(path, "utf8")).toMatch(/^\{"id":\d{14}\}\n/);
});
