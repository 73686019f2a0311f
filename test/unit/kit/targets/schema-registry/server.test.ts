import { once } from "node:events";
import { appendFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { type IncomingMessage, request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { describe, expect, onTestFinished, test } from "vitest";
import type { ControlOptions } from "../../../../../src/kit/control/api/types.ts";
import {
  checkClient,
  MAX_REQUEST_BYTES,
  startSchemaRegistry,
} from "../../../../../src/kit/targets/schema-registry/server.ts";
import { SchemaStore } from "../../../../../src/kit/targets/schema-registry/store.ts";

const STRING = { schema: '"string"' };
const LONG = { schema: '"long"' };

async function start(options: ControlOptions = {}, path: string | null = null) {
  const server = await startSchemaRegistry(options, path);
  onTestFinished(() => server.close());
  /** `route` is a method and a path. */
  const call = async (route: string, input?: object, headers = {}) => {
    const [method = "", path] = route.split(" ");
    const sent = request(`${server.url}${path}`, { method, headers, agent: false });
    sent.end(JSON.stringify(input));
    const [response] = (await once(sent, "response")) as [IncomingMessage];
    return (await json(response)) as Record<string, unknown>;
  };
  const idOf = async (definition: object, subject = "orders") =>
    (await call(`POST /subjects/${subject}/versions?normalize=false`, definition))["id"];
  return { call, idOf };
}

test("numbers the versions of a subject, and gives a schema one id in all subjects", async () => {
  const { call, idOf } = await start();
  const long = `a%2F${"b".repeat(300)}`;
  const ids = [await idOf(STRING), await idOf(LONG), await idOf(STRING), await idOf(LONG, long)];
  expect(ids).toEqual([1, 2, 1, 2]);
  expect(await call("GET /subjects/orders/versions")).toEqual([1, 2]);
  const latest = await call("GET /subjects/orders/versions/latest");
  expect(latest).toMatchObject({ subject: "orders", version: 2, id: 2, ...LONG });
  expect(await call("POST /subjects/orders?deleted=true", LONG)).toEqual(latest);
  expect(await call(`GET /schemas/guids/${String(latest["guid"])}`)).toMatchObject(LONG);
  expect(await call("GET /schemas/ids/2/versions")).toEqual([
    { subject: "orders", version: 2 },
    { subject: decodeURIComponent(long), version: 1 },
  ]);
});

test("an Avro schema equals the spelling of Java's serializer, but not one with another default", async () => {
  const { idOf } = await start();
  const record = (names: object, type: unknown, value = "") => ({
    schema: JSON.stringify({
      type: "record",
      ...names,
      fields: [{ name: "a", type, default: value }],
    }),
  });
  expect([
    await idOf(record({ name: "shop.Order" }, { type: "string" })),
    await idOf(record({ namespace: "shop", name: "Order" }, "string")),
    await idOf(record({ name: "shop.Order" }, "string", "x")),
  ]).toEqual([1, 1, 2]);
});

test("converts a Protobuf schema between its text and its descriptor", async () => {
  const schemaType = "PROTOBUF";
  const schema = [
    'syntax = "proto2";',
    "package shop;",
    "message Order {",
    "  required int64 id = 1;",
    "  map<string, .shop.Order.Line> lines = 2;",
    "  oneof payment {",
    "    .shop.Card card = 3;",
    "  }",
    "  message Line {",
    "    repeated bytes codes = 1;",
    "  }",
    "}",
    "enum Card {",
    "  DEBIT = 0;",
    "}\n",
  ].join("\n");
  const first = await start();
  const second = await start();
  await first.idOf({ schemaType, schema });
  const serialized = await first.call("GET /schemas/ids/1?format=serialized");
  expect(serialized["schema"]).toMatch(/^[\w+/]+=*$/);
  expect([await first.idOf(serialized), await second.idOf(serialized)]).toEqual([1, 1]);
  expect(await second.call("GET /schemas/ids/1")).toMatchObject({ schemaType, schema });
});

test("resolves references, and returns them", async () => {
  const { call, idOf } = await start();
  const reference = { name: "Id", subject: "ids", version: -1 };
  const referring = { schema: '["null","Id"]', references: [reference] };
  expect(await call("POST /subjects/a/versions", referring)).toMatchObject({ error_code: 42_201 });
  await idOf({ schema: '{"type":"fixed","name":"Id","size":8}' }, "ids");
  expect(await idOf(referring)).toBe(2);
  expect((await call("GET /schemas/ids/2"))["references"]).toEqual([{ ...reference, version: 1 }]);
  expect(await call("GET /subjects/ids/versions/1/referencedby")).toEqual([2]);
});

test("stores a compatibility level without enforcing it", async () => {
  const { call, idOf } = await start();
  expect(await call("GET /config")).toEqual({ compatibilityLevel: "NONE" });
  await call("PUT /config/orders", { compatibility: "FULL" });
  expect(await call("GET /config/orders")).toEqual({ compatibilityLevel: "FULL" });
  expect([await idOf(STRING), await idOf(LONG)]).toEqual([1, 2]);
  const { message } = await call("POST /compatibility/subjects/orders/versions/latest", LONG);
  expect(message).toContain("It does not check compatibility");
});

test.for<[string, object | undefined, number]>([
  ["GET /subjects/other/versions", undefined, 40_401],
  ["GET /subjects/orders/versions/2", undefined, 40_402],
  ["GET /subjects/orders/versions/0", undefined, 42_202],
  ["GET /schemas/ids/0", undefined, 40_403],
  ["POST /subjects/orders", LONG, 40_403],
  ["GET /config/orders", undefined, 40_408],
  ["PUT /config", { compatibility: "SIDEWAYS" }, 42_203],
  ["POST /subjects/orders/versions", { schema: "{" }, 42_201],
  ["POST /subjects/orders/versions", { schemaType: "PROTOBUF", schema: "message {" }, 42_201],
  ["GET /associations/resources/-/orders", undefined, 404],
  ["DELETE /subjects/orders", undefined, 501],
])("%s has Confluent's error code (%#)", async ([route, input, code]) => {
  const { call, idOf } = await start();
  await idOf(STRING);
  expect(await call(route, input)).toMatchObject({ error_code: code });
});

test("rejects a large request before it reads the body", async () => {
  const { call } = await start();
  const headers = { "content-length": MAX_REQUEST_BYTES + 1, "content-type": "application/json" };
  expect(await call("POST /subjects/a", undefined, headers)).toEqual({
    error_code: 413,
    message: "The request body is too large: the limit is 2097152 bytes",
  });
});

test("names the limit on the length of a subject", async () => {
  const { call } = await start();
  expect(await call(`GET /subjects/${"a".repeat(1025)}/versions`)).toEqual({
    error_code: 414,
    message: "A parameter in the path is too long: the limit is 1024 characters",
  });
});

/** Wraps the Avro type int in `depth` lists. */
const nested = (depth: number): string => `${"[".repeat(depth)}"int"${"]".repeat(depth)}`;
const invalidReferences = (length: number) => ({
  ...STRING,
  references: Array.from({ length }, () => ({})),
});

test.for<[string, number, object]>([
  ["and 2995 more", 42_201, invalidReferences(1000)],
  ["limit of 10000 JSON values", 42_201, invalidReferences(50_000)],
  ["limit of 1000 levels", 400, { ...STRING, ruleSet: { a: JSON.parse(nested(999)) as unknown } }],
  ["limit of 1000 levels", 400, { schema: nested(1001) }],
  ["limit of 1000 levels", 400, { schemaType: "JSON", schema: nested(100_000) }],
  ["limit of 32 levels", 42_201, { schemaType: "PROTOBUF", schema: "message M {".repeat(40) }],
])("rejects a registration with a short error: %s (%i)", async ([text, code, input]) => {
  const { call } = await start();
  const { error_code: errorCode, message } = await call("POST /subjects/a/versions", input);
  expect([errorCode, message]).toEqual([code, expect.stringContaining(text)]);
  expect(String(message).length).toBeLessThan(1000);
});

test("accepts a body and a schema at the limit of nesting", async () => {
  const { idOf } = await start();
  const ruleSet = { a: JSON.parse(nested(998)) as unknown };
  expect(await idOf({ schema: nested(1000), ruleSet })).toBe(1);
  // Brackets and commas in a string do not count.
  const doc = `\\"${"[{,".repeat(20_000)}`;
  expect(await idOf({ schema: JSON.stringify({ type: "int", doc }) })).toBe(2);
});

test("rejects further schemas when it is full", async () => {
  const store = new SchemaStore(40_000);
  const doc = "x".repeat(10_000);
  const register = (type: string) => store.register("a", { schema: JSON.stringify({ type, doc }) });
  await register("int");
  await expect(register("long")).rejects.toMatchObject({ errorCode: 42_205 });
  expect(store.versions).toHaveLength(1);
});

/** Returns the path of a registry's file with these lines. */
function fileWith(...lines: object[]): string {
  const folder = mkdtempSync(join(tmpdir(), "holdfast-schemas-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const path = join(folder, "schemas.jsonl");
  writeFileSync(path, lines.map((line) => `${JSON.stringify(line)}\n`).join(""));
  return path;
}

describe("the file of another release keeps its ids", () => {
  const proto = (text: string) => ({ schemaType: "PROTOBUF", schema: text });
  const idsIn = async (path: string) =>
    (await SchemaStore.open(path)).versions.map(({ schema }) => schema.id);

  test("if it has none, and two schemas differ only in an extension", async () => {
    const base = "message M { optional string id = 1; extensions 10 to 20; }";
    const texts = [
      base,
      `${base} extend M { optional string x = 10; }`,
      ` ${base}`,
      "message N {}",
    ];
    const lines = texts.map((text, index) => ({ subject: `s${index}`, definition: proto(text) }));
    expect(await idsIn(fileWith(...lines))).toEqual([1, 2, 1, 3]);
  });

  test("if it has none, and a subject has versions that are now equal or invalid", async () => {
    const definitions = [STRING, { schema: '{"type":"string"}' }, proto("message {"), LONG];
    const path = fileWith(...definitions.map((definition) => ({ subject: "a", definition })));
    expect(await idsIn(path)).toEqual([1, 2, 3, 4]);
    expect((await SchemaStore.open(path)).schema("3").text).toBe("message {");
  });

  test("and its guids, whichever schemas are now equal", async () => {
    const path = fileWith(
      { subject: "a", definition: STRING, id: 1, guid: "first" },
      { subject: "b", definition: STRING, id: 2, guid: "second" },
      { subject: "c", definition: LONG, id: 1, guid: "first" },
    );
    const store = await SchemaStore.open(path);
    expect(store.schema("second").id).toBe(2);
    expect((await store.register("a", STRING)).schema.id).toBe(1);
    const { guid } = (await store.register("d", { schema: '"int"' })).schema;
    expect(readFileSync(path, "utf8")).toContain(`"id":3,"guid":"${guid}"`);
    expect(await idsIn(path)).toEqual([1, 2, 1, 3]);
  });
});

test("keeps its ids over restarts, also after a crash during a write", async () => {
  const path = fileWith();
  await (await start({}, path)).idOf(STRING);
  appendFileSync(path, '{"subject":"ord');
  expect(await (await start({}, path)).idOf(LONG)).toBe(2);
  const { call } = await start({}, path);
  expect(await call("GET /schemas")).toMatchObject([STRING, LONG]);
});

describe("access", () => {
  test("rejects web pages, but needs no token from this machine", async () => {
    const { call } = await start({ token: "secret" });
    expect(await call("GET /subjects")).toEqual([]);
    expect(await call("GET /subjects", undefined, { host: "172.20.0.1:18080" })).toEqual([]);
    for (const headers of [{ host: "evil.example" }, { origin: "http://evil.example" }])
      expect(await call("GET /subjects", undefined, headers)).toMatchObject({ error_code: 403 });
  });

  test("needs the token from other machines, as a password or a bearer token", () => {
    const callWith = (authorization: string) => () =>
      checkClient({ headers: { authorization }, socket: { remoteAddress: "10.0.0.7" } }, "se:cret");
    expect(callWith("Bearer wrong")).toThrow("requires the control API's token");
    expect(callWith("Bearer se:cret")).not.toThrow();
    expect(callWith(`Basic ${btoa("app:se:cret")}`)).not.toThrow();
  });
});

describe("a small request cannot take much memory or time", () => {
  const LONG_NAME = "a".repeat(500_000);

  test("with an Avro namespace that many names are relative to", async () => {
    const fields = [{ name: "f", type: Array.from({ length: 100_000 }, () => "R") }];
    const schema = JSON.stringify({ type: "record", name: `${LONG_NAME}.R`, fields });
    expect((await new SchemaStore().register("a", { schema })).version).toBe(1);
  });

  test.for([
    ["exceeds 512 characters", `package ${LONG_NAME}; message M { M m = 1; }`],
    ["over 10000 declarations", `message M { ${"bool b = 1;".repeat(10_000)} }`],
  ])("with a Protobuf schema: %s", async ([problem, text]) => {
    const definition = { schemaType: "PROTOBUF", schema: `syntax = "proto3"; ${text}` } as const;
    await expect(new SchemaStore().register("a", definition)).rejects.toThrow(problem);
  });

  test("with a short spelling of a long schema", async () => {
    const store = new SchemaStore(400_000);
    await store.register("a", { schema: STRING.schema.padEnd(100_000) });
    await expect(store.register("b", STRING)).rejects.toThrow("is full");
  });
});
