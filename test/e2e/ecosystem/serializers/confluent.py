"""Usage: confluent.py URL FOLDER FORMAT TOPIC (write JSON | read HEX). FOLDER has the output of protoc."""

import json
import sys

from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf.json_format import MessageToDict, ParseDict

url, folder, schema_type, topic, command, argument = sys.argv[1:]
sys.path.append(folder)
from order_pb2 import Order

client = SchemaRegistryClient({"url": url})
context = SerializationContext(topic, MessageField.VALUE)


def write(value):
    if schema_type == "PROTOBUF":
        return ProtobufSerializer(Order, client)(ParseDict(value, Order()), context)
    schema = client.get_latest_version(f"{topic}-value").schema
    if schema_type == "AVRO":
        return AvroSerializer(client, schema)(value, context)
    return JSONSerializer(schema, client)(value, context)


def read(data):
    if schema_type == "PROTOBUF":
        return MessageToDict(ProtobufDeserializer(Order, schema_registry_client=client)(data, context))
    if schema_type == "AVRO":
        return AvroDeserializer(client)(data, context)
    return JSONDeserializer(None, schema_registry_client=client)(data, context)


result = write(json.loads(argument)).hex() if command == "write" else read(bytes.fromhex(argument))
print(json.dumps(result))
