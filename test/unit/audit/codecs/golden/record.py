# Prints the bytes of Confluent's Python serializers. See record.sh.
import json
from decimal import Decimal
from pathlib import Path

from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from order_pb2 import Cancellation, Events

ID, NOW, TRACE = 31234567890120, 1_800_000_000_123, 2**53 + 2
registry = SchemaRegistryClient.new_client({"url": "mock://"})


def record(topic, serializer, value):
    return serializer(value, SerializationContext(topic, MessageField.VALUE)).hex()


def protobuf(topic, message):
    return record(topic, ProtobufSerializer(type(message), registry, {"use.deprecated.format": False}), message)


avro = {"id": ID, "trace": TRACE, "placed": NOW, "price": Decimal("-19.90"), "state": "PAID", "note": "12", "lines": [{"count": 2}]}
order = Events.Order(id=ID, trace=TRACE, price={"cents": -1990}, state="PAID", note={"value": "12"}, counts=[2, 3])
order.placed_at.FromMilliseconds(NOW)
registry.register_schema("money", Schema(Path("common/money.json").read_text(), "JSON"))
schema = Schema(Path("order.json").read_text(), "JSON", [SchemaReference("common/money.json", "money", 1)])
compact = lambda value: json.dumps(value, separators=(",", ":"))

print(json.dumps({
    "order.avsc": record("a", AvroSerializer(registry, Path("order.avsc").read_text()), avro),
    "order.proto#Events.Order": protobuf("b", order),
    "order.proto#Cancellation": protobuf("c", Cancellation(id=ID)),
    "order.json": record("d", JSONSerializer(schema, registry, json_encode=compact), {"id": ID, "price": {"cents": -1990}}),
}, indent=2))
