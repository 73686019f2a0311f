"""A consumer that stores each offset after it has handled the record. The twins differ in the client's version."""

import os
import signal
import sys
import threading

from confluent_kafka import Consumer, KafkaException

stopping = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stopping.set())
consumer = Consumer(
    {
        "bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"],
        "group.id": "billing",
        "auto.offset.reset": "earliest",
        "enable.auto.offset.store": False,
    }
)
consumer.subscribe(["orders"])

while not stopping.is_set():
    message = consumer.poll(1)
    if message is None:
        continue
    if message.error():
        print(f"Failed to consume: {message.error()}", file=sys.stderr)
        continue
    print(f"handled {message.value().decode()}", flush=True)
    try:
        consumer.store_offsets(message)
    except KafkaException as error:
        print(f"Failed to store the offset: {error}", file=sys.stderr)
consumer.close()
