// Confluent's serializers and deserializers against the cluster's schema registry. Each schema refers to another.
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { startSchemaRegistry } from "../../../src/kit/targets/schema-registry/server.ts";
import { jsonOutputOf, outputOf } from "../../support/programs.ts";
import { PEERS_FOLDER } from "../../support/python.ts";

const FOLDER = "test/e2e/ecosystem/serializers";
const PYTHON = join(PEERS_FOLDER, "serializers/venv/bin/python");
const NODE_PATH = join(PEERS_FOLDER, "serializers/node_modules");
const CLIENTS = {
  python: [PYTHON, "-B", `${FOLDER}/confluent.py`],
  javascript: [`NODE_PATH=${NODE_PATH}`, process.execPath, `${FOLDER}/confluent.cjs`],
};

const ORDER = { id: 7, customer: { name: "Ada" } };
const FORMATS = {
  AVRO: {
    reference: "shop.Customer",
    customer: '{"type":"record","name":"shop.Customer","fields":[{"name":"name","type":"string"}]}',
    order:
      '{"type":"record","name":"shop.Order","fields":[{"name":"id","type":"long"},{"name":"customer","type":"shop.Customer"}]}',
    value: ORDER,
  },
  JSON: {
    reference: "customer.json",
    customer: '{"type":"object","required":["name"]}',
    order: '{"title":"Order","type":"object","properties":{"customer":{"$ref":"customer.json"}}}',
    value: ORDER,
  },
  PROTOBUF: {
    reference: "customer.proto",
    customer: readFileSync(`${FOLDER}/customer.proto`, "utf8"),
    order: readFileSync(`${FOLDER}/order.proto`, "utf8"),
    value: {
      id: "9007199254740993",
      giftNote: "",
      customer: { name: "Ada", tier: "GOLD" },
      itemCounts: { tea: 2 },
      cash: true,
      updates: ["2026-01-01T00:00:00Z"],
    },
  },
};
type SchemaType = keyof typeof FORMATS;

const generated = mkdtempSync(join(tmpdir(), "holdfast-protoc-"));

beforeAll(async () => {
  await outputOf("bash", [`${FOLDER}/install.sh`]);
  const outputs = [`--python_out=${generated}`, `-o${generated}/order.pb`, "--include_imports"];
  const inputs = [`-I${FOLDER}`, "order.proto", "customer.proto"];
  await outputOf(PYTHON, ["-m", "grpc_tools.protoc", ...outputs, ...inputs]);
});

afterAll(() => rmSync(generated, { recursive: true }));

async function start(): Promise<string> {
  const server = await startSchemaRegistry({}, null);
  onTestFinished(() => server.close());
  return server.url;
}

/** Registers the texts, as the Java client or a deployment script does. */
async function register(url: string, schemaType: SchemaType): Promise<void> {
  const { reference: name, customer, order } = FORMATS[schemaType];
  const definitions = {
    [name]: { schema: customer },
    "orders-value": { schema: order, references: [{ name, subject: name, version: 1 }] },
  };
  for (const [subject, definition] of Object.entries(definitions)) {
    const body = JSON.stringify({ schemaType, ...definition });
    const response = await fetch(`${url}/subjects/${subject}/versions`, { method: "POST", body });
    expect(await response.json()).toMatchObject({ version: 1 });
  }
}

/** Each client writes the value, and each reads what both have written. */
async function expectRoundTrips(url: string, schemaType: SchemaType): Promise<void> {
  const { value } = FORMATS[schemaType];
  const call = (client: readonly string[], ...args: string[]) =>
    jsonOutputOf<string>("env", [...client, url, generated, schemaType, "orders", ...args]);
  const records = new Set<string>();
  for (const writer of Object.values(CLIENTS))
    records.add(await call(writer, "write", JSON.stringify(value)));
  for (const record of records) {
    // The magic byte, and the id of the second schema.
    expect(record).toMatch(/^0000000002/);
    for (const reader of Object.values(CLIENTS))
      expect(await call(reader, "read", record)).toEqual(value);
  }
}

test.for(["AVRO", "JSON", "PROTOBUF"] as const)("%s that was registered as text", async (type) => {
  const url = await start();
  await register(url, type);
  await expectRoundTrips(url, type);
});

test("PROTOBUF that the serializers register as descriptors", async () => {
  const url = await start();
  await expectRoundTrips(url, "PROTOBUF");
  await register(url, "PROTOBUF");
  const text = await (await fetch(`${url}/schemas/ids/2/schema`)).text();
  expect(text).toContain("map<string, int32> item_counts = 4;");
});
