"""A queue worker that turns each order into an invoice. It loses orders, and docs/testing/queues.md has the fix."""

import json
import os
import signal
import time

from confluent_kafka import AcknowledgeType, KafkaException, Producer, ShareConsumer

brokers = {"bootstrap.servers": os.environ["KAFKA_BROKERS"]}
producer = Producer({**brokers, "acks": "all"})
signals = []
signal.signal(signal.SIGTERM, lambda number, _: signals.append(number))


def write_invoice(order_id):
    """Returns whether the broker has acknowledged the invoice."""
    errors = []
    try:
        producer.produce("invoices", json.dumps({"order": order_id}), on_delivery=lambda error, _: errors.append(error))
    except KafkaException:
        return False
    producer.flush()
    return errors[0] is None


def handle(message):
    try:
        order_id = json.loads(message.value())["id"]
    except KeyError, TypeError, ValueError:
        return AcknowledgeType.REJECT
    while not write_invoice(order_id):
        return AcknowledgeType.RELEASE  # The bug
        time.sleep(0.1)
    return AcknowledgeType.ACCEPT


with ShareConsumer({**brokers, "group.id": "billing", "share.acknowledgement.mode": "explicit"}) as consumer:
    consumer.subscribe(["orders"])
    while not signals:
        for message in consumer.poll(0.5):
            consumer.acknowledge(message, handle(message))
