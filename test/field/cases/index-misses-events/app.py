"""An indexing service that stores each event in a database."""
import psycopg
from confluent_kafka import Consumer, KafkaException

import database
from common import CLIENT, FIXED, ids, stopping


def index(record):
    """Returns whether the record was stored, or is invalid."""
    try:
        for id in ids([record]):
            database.execute("insert into events values (%s) on conflict do nothing", [id])
        return True
    except psycopg.Error as error:
        print("cannot index the event:", error, flush=True)
        return False


def index_and_acknowledge(record):
    while not index(record):
        if stopping.wait(1):
            return
    try:
        consumer.store_offsets(record)
    except KafkaException:
        pass  # The partition is no longer ours.


consumer = Consumer({**CLIENT, "group.id": "index", "session.timeout.ms": 10_000, "enable.auto.offset.store": not FIXED})
consumer.subscribe(["in"])
try:
    while not stopping.is_set():
        if (record := consumer.poll(0.1)) is None:
            continue
        if record.error():
            raise KafkaException(record.error())
        if FIXED:
            index_and_acknowledge(record)
        else:
            index(record)
finally:
    consumer.close()
