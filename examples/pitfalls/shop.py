"""What the Python applications have in common. The mistakes are not in this file."""

import os
import signal
import threading
import time

from confluent_kafka import KafkaException

CLUSTER = {
    "bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"],
    "log_level": 0,
    "reconnect.backoff.max.ms": 500,
}

# Set by SIGTERM, so that an application can finish its current work.
stopping = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stopping.set())


def orders():
    """Yields the ids of new orders until SIGTERM, about 20 per second."""
    while not stopping.is_set():
        time.sleep(0.05)
        yield str(time.time_ns() // 1000)


def confirm(order):
    """Tells the customer that the order has been accepted."""
    with open("accepted.log", "a") as log:
        log.write(order + "\n")


def ship(message):
    """Processes the order in a consumed message."""
    if message.error() or message.value() is None:
        return
    time.sleep(0.01)
    with open("shipped.log", "ab") as log:
        log.write(message.value() + b"\n")


def commit(consumer):
    """Commits the consumer's position. After a failure, the next commit covers these records too."""
    try:
        consumer.commit(asynchronous=False)
    except KafkaException as error:
        print(f"Failed to commit: {error}")
