// Prints the bytes of Confluent's JavaScript serializers. See record.sh.
const { readFileSync } = require("node:fs");
const {
  create,
  createFileRegistry,
  createMutableRegistry,
  fromBinary,
} = require("@bufbuild/protobuf");
const { FileDescriptorSetSchema, timestampFromMs } = require("@bufbuild/protobuf/wkt");
const confluent = require("@confluentinc/schemaregistry");

const ID = 31234567890120;
const NOW = 1_800_000_000_123;
const TRACE = 2 ** 53 + 2;
const registry = confluent.SchemaRegistryClient.newClient({ baseURLs: ["mock://"] });
const files = createFileRegistry(fromBinary(FileDescriptorSetSchema, readFileSync("order.pb")));
const schemaOf = (schemaType, path) => ({ schemaType, schema: readFileSync(path, "utf8") });

async function record(topic, Serializer, config, value) {
  const serializer = new Serializer(registry, confluent.SerdeType.VALUE, config);
  return (await serializer.serialize(topic, value)).toString("hex");
}

function protobuf(topic, name, fields) {
  const config = { autoRegisterSchemas: true, registry: createMutableRegistry(files) };
  return record(
    topic,
    confluent.ProtobufSerializer,
    config,
    create(files.getMessage(name), fields),
  );
}

async function main() {
  await registry.register("a-value", schemaOf("AVRO", "order.avsc"));
  await registry.register("money", schemaOf("JSON", "common/money.json"));
  const references = [{ name: "common/money.json", subject: "money", version: 1 }];
  await registry.register("d-value", { ...schemaOf("JSON", "order.json"), references });
  const latest = { useLatestVersion: true };
  const order = { id: ID, trace: TRACE, note: "12" };
  // This serializer rejects an Avro long above 2^53.
  const avro = {
    ...order,
    trace: 7,
    placed: NOW,
    price: Buffer.from("f83a", "hex"),
    state: "PAID",
    lines: [{ count: 2 }],
  };
  const bytes = {
    "order.avsc": await record("a", confluent.AvroSerializer, latest, avro),
    "order.proto#Events.Order": await protobuf("b", "shop.Events.Order", {
      ...order,
      placedAt: timestampFromMs(NOW),
      price: { cents: -1990 },
      state: 1,
      counts: [2, 3],
    }),
    "order.proto#Cancellation": await protobuf("c", "shop.Cancellation", { id: ID }),
    "order.json": await record("d", confluent.JsonSerializer, latest, {
      id: ID,
      price: { cents: -1990 },
    }),
  };
  process.stdout.write(`${JSON.stringify(bytes, null, 2)}\n`);
}

void main();
