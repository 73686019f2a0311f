"""A Bytewax dataflow that writes the running count of the orders. bytewax.env holds its config."""
import os

import bytewax.operators as op
from bytewax.connectors.kafka import KafkaSink, KafkaSinkMessage, KafkaSource
from bytewax.dataflow import Dataflow
from confluent_kafka import OFFSET_STORED

brokers = os.environ["KAFKA_BOOTSTRAP_SERVERS"].split(",")
if group := os.environ.get("CONSUMER_GROUP"):
    config = {"group.id": group, "enable.auto.commit": "true", "auto.offset.reset": "earliest"}
    source = KafkaSource(brokers, ["orders"], starting_offset=OFFSET_STORED, add_config=config)
else:
    source = KafkaSource(brokers, ["orders"])


def add_one(count, _order):
    count = (count or 0) + 1
    return count, count


flow = Dataflow("count")
orders = op.input("records", flow, source).then(op.filter, "orders", lambda record: record.value is not None)
counts = op.key_on("total", orders, lambda _: "total").then(op.stateful_map, "counts", add_one)
messages = op.map("messages", counts, lambda entry: KafkaSinkMessage(entry[0], str(entry[1])))
op.output("output", messages, KafkaSink(brokers, "counts", add_config={"enable.idempotence": "true"}))
