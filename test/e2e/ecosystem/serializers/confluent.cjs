// The counterpart of confluent.py, with the same arguments. NODE_PATH has the packages.
const { readFileSync } = require("node:fs");
const protobuf = require("@bufbuild/protobuf");
const { FileDescriptorSetSchema } = require("@bufbuild/protobuf/wkt");
const registry = require("@confluentinc/schemaregistry");

const [url, folder, schemaType, topic, command, argument] = process.argv.slice(2);
const client = new registry.SchemaRegistryClient({ baseURLs: [url] });
const prefix = { AVRO: "Avro", JSON: "Json", PROTOBUF: "Protobuf" }[schemaType];
const files = protobuf.fromBinary(FileDescriptorSetSchema, readFileSync(`${folder}/order.pb`));
const Order = protobuf.createFileRegistry(files).getMessage("shop.Order");

function serde(role, config) {
  return new registry[prefix + role](client, registry.SerdeType.VALUE, config);
}

async function write(value) {
  if (schemaType !== "PROTOBUF")
    return serde("Serializer", { useLatestVersion: true, validate: true }).serialize(topic, value);
  const serializer = serde("Serializer", { autoRegisterSchemas: true });
  serializer.registry.add(Order);
  return serializer.serialize(topic, protobuf.fromJson(Order, value));
}

async function read(bytes) {
  // It decodes with the registry's schema alone.
  const value = await serde("Deserializer", { validate: true }).deserialize(topic, bytes);
  return schemaType === "PROTOBUF" ? protobuf.toJson(Order, value) : value;
}

const result =
  command === "write"
    ? write(JSON.parse(argument)).then((bytes) => bytes.toString("hex"))
    : read(Buffer.from(argument, "hex"));
void result.then((value) => console.log(JSON.stringify(value)));
