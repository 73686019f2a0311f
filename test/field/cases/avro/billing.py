"""Writes an Avro invoice for each Avro order, and skips bad records. billing.json says what counts as one."""
import json
import os
import signal
import sys
import time
from pathlib import Path

from confluent_kafka import Consumer, Producer
from confluent_kafka.schema_registry import SchemaRegistryClient, SchemaRegistryError
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from httpx2 import TransportError

config = json.loads(Path("billing.json").read_text())
brokers = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
registry = SchemaRegistryClient({"url": os.environ["SCHEMA_REGISTRY_URL"]})
deserialize = AvroDeserializer(registry)
serialize = AvroSerializer(registry, Path("invoices.avsc").read_text())


def is_registry_unavailable(error):
    """A 404 is the record's fault: it names a schema that does not exist."""
    if isinstance(error, SchemaRegistryError):
        return error.http_status_code != 404
    return isinstance(error, TransportError)


def order_in(record):
    """Returns None for a tombstone or a bad record."""
    while True:
        try:
            return deserialize(record.value(), SerializationContext("orders", MessageField.VALUE))
        except Exception as error:
            if not (config["retry_registry_errors"] and is_registry_unavailable(error)):
                print(f"Skipping orders-{record.partition()} at offset {record.offset()}: {error!r}", flush=True)
                return None
            time.sleep(1)


def on_delivery(error, _record):
    if error is not None:
        sys.exit(f"Failed to write an invoice: {error}")


producer = Producer({**brokers, "enable.idempotence": True})
consumer = Consumer({**brokers, "group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.offset.store": False})
consumer.subscribe(["orders"])
signal.signal(signal.SIGTERM, lambda *_: sys.exit())
try:
    while True:
        records = [record for record in consumer.consume(500, 0.1) if record.error() is None]
        for order in filter(None, map(order_in, records)):
            invoice = serialize({"order": order["id"]}, SerializationContext("invoices", MessageField.VALUE))
            producer.produce("invoices", invoice, on_delivery=on_delivery)
        producer.flush()
        assigned = {each.partition for each in consumer.assignment()}
        for record in records:
            if record.partition() in assigned:
                consumer.store_offsets(record)
finally:
    consumer.close()
