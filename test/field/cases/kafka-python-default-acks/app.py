"""Publishes page views, and reports each one that the producer has confirmed."""
import os
import signal
import sys
import threading
import uuid

from kafka import KafkaProducer

stopping = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stopping.set())

config = {"bootstrap_servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"].split(",")}
if os.environ["VARIANT"] == "fixed":
    config.update(acks="all", retries=sys.maxsize, max_in_flight_requests_per_connection=1)
producer = KafkaProducer(**config)


def publish(view):
    future = producer.send("views", key=view.encode(), value=view.encode())
    future.add_callback(lambda _: sys.stdout.write(f"accepted {view}\n"))
    future.add_errback(lambda error: sys.stderr.write(f"Failed to publish {view}: {error}\n"))


session = uuid.uuid4().hex[:8]
count = 0
while not stopping.wait(0.04):
    count += 1
    publish(f"{session}-{count}")
producer.close()
