# Confluent's serializers for the format in the first argument, behind one interface.
import os
import sys
from pathlib import Path

from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.serialization import MessageField, SerializationContext

registry = SchemaRegistryClient({"url": os.environ["SCHEMA_REGISTRY_URL"]})

if sys.argv[1] == "avro":
    from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer

    Invoice, field_of = dict, dict.get
    serializer = AvroSerializer(registry, Path("invoice.avsc").read_text())
    deserializers = {"orders": AvroDeserializer(registry), "invoices": AvroDeserializer(registry)}
else:
    import grpc
    from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer

    shop = grpc.protos("shop.proto")
    Invoice, field_of = shop.Invoice, getattr
    serializer = ProtobufSerializer(Invoice, registry)
    deserializers = {
        "orders": ProtobufDeserializer(shop.Order, {}, registry),
        "invoices": ProtobufDeserializer(Invoice, {}, registry),
    }


def invoice_of(order_id):
    return serializer(Invoice(currency="EUR", order=order_id), SerializationContext("invoices", MessageField.VALUE))


def id_of(record):
    value = deserializers[record.topic()](record.value(), SerializationContext(record.topic(), MessageField.VALUE))
    return field_of(value, "id" if record.topic() == "orders" else "order")
