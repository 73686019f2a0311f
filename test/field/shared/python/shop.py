"""What the Python applications share: confluent-kafka's clients, and the poll loop."""
import os
import signal
import sys

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

BROKERS = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}


def consumer_of(config):
    consumer = Consumer(
        {**BROKERS, "group.id": "shop", "auto.offset.reset": "earliest", "session.timeout.ms": 10_000, **config}
    )
    consumer.subscribe(["orders"])
    return consumer


def producer_of(config):
    return Producer({**BROKERS, **config})


def batches(consumer):
    """Yields the records of each poll, which may be none, until SIGTERM."""
    signals = []
    signal.signal(signal.SIGTERM, lambda *_: signals.append(True))
    while not signals:
        records = consumer.consume(100, timeout=0.1)
        for record in records:
            raise_error(record.error())
        yield records


def offsets_after(records):
    last = {record.partition(): record.offset() for record in records}
    return [TopicPartition("orders", partition, offset + 1) for partition, offset in last.items()]


def commit(consumer, records):
    """A failed commit is only logged: a later one covers its records, or they are delivered again."""
    try:
        if records:
            consumer.commit(offsets=offsets_after(records), asynchronous=False)
    except KafkaException as error:
        log(error)


def raise_error(error, _record=None):
    """Also serves as a delivery callback, whose exception comes out of flush()."""
    if error:
        raise KafkaException(error)


def log(error, _record=None):
    if error:
        print(error, file=sys.stderr)
