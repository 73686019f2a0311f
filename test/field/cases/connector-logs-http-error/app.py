"""The loop of a sink task: put() posts a batch, and the batch is committed unless put() raises an exception."""
import os
import signal
import sys
from http.client import HTTPException
from urllib.request import urlopen

from confluent_kafka import Consumer, KafkaException

consumer = Consumer({
    "bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], "group.id": "connect-sink",
    "auto.offset.reset": "earliest", "enable.auto.commit": False,
})
signals = []
signal.signal(signal.SIGTERM, lambda *_: signals.append(True))


def put(records):
    try:
        urlopen(os.environ["SERVICE_URL"], b"\n".join(record.value() for record in records), timeout=30).close()
    except (OSError, HTTPException) as error:
        if os.environ["VARIANT"] == "fixed":
            raise
        print(error, file=sys.stderr)


consumer.subscribe(["orders"])
try:
    while not signals:
        records = consumer.consume(500, timeout=0.1)
        for record in records:
            if record.error():
                raise KafkaException(record.error())
        if records:
            put(records)
            consumer.commit()
finally:
    consumer.close()
