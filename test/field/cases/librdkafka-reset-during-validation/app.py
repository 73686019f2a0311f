"""Handles shipments with the client's defaults, which include auto.offset.reset=latest."""
import json
import os
import signal
import sys
import threading

from confluent_kafka import Consumer

stopping = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stopping.set())

consumer = Consumer({"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], "group.id": "tracking"})
consumer.subscribe(["shipments"])
while not stopping.is_set():
    message = consumer.poll(0.2)
    if message is None:
        continue
    if message.error():
        print(f"Failed to consume: {message.error()}", file=sys.stderr)
    else:
        print(f"handled {json.loads(message.value())['id']}")
consumer.close()
