"""Produces an invoice for each order. Every ten seconds, it waits for their acknowledgements and commits."""
import os
import signal
import sys
import time

from confluent_kafka import Consumer, KafkaException, Producer

BROKERS = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
consumer = Consumer(
    {
        **BROKERS,
        "group.id": "billing",
        "auto.offset.reset": "earliest",
        "enable.auto.commit": False,
        "session.timeout.ms": 10_000,
    }
)
producer = Producer({**BROKERS, "enable.idempotence": True})


def raise_error(error, _record=None):
    if error:
        raise KafkaException(error)


def bill(order):
    raise_error(order.error())
    try:
        producer.produce("invoices", order.value(), on_delivery=raise_error)
    except BufferError:
        # The queue has its default size of 100,000 records.
        producer.flush()
        if os.environ["VARIANT"] == "fixed":
            bill(order)


signals = []
signal.signal(signal.SIGTERM, lambda *_: signals.append(True))
consumer.subscribe(["orders"])
while not signals:
    deadline = time.monotonic() + 10
    while not signals and time.monotonic() < deadline:
        for order in consumer.consume(1000, timeout=0.1):
            bill(order)
    producer.flush()
    try:
        consumer.commit(asynchronous=False)
    except KafkaException as error:
        print(error, file=sys.stderr)
consumer.close()
