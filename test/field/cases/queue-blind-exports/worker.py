"""Renders an export for each job on a pool of threads, and lists the finished ones in exports.log."""

import json
import logging
import os
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from confluent_kafka import KafkaException, ShareConsumer

THREADS = 32
RENDER_SECONDS = 0.08

logging.basicConfig(level=logging.INFO)
log = logging.getLogger("worker")
stopping = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stopping.set())
slots = threading.BoundedSemaphore(4 * THREADS)


def job_id(message):
    """Returns None for a record that is no job."""
    try:
        number = json.loads(message.value())["id"]
    except (TypeError, ValueError, KeyError, RecursionError):
        return None
    return number if type(number) is int and 0 < number < 2**63 else None


def receive(consumer):
    try:
        messages = consumer.poll(0.5)
    except KafkaException as error:
        if error.args[0].fatal():
            raise
        log.warning("Failed to poll: %s", error)
        stopping.wait(0.5)
        return []
    for message in messages:
        if message.error():
            log.warning("Failed to read a record: %s", message.error())
    return [message for message in messages if not message.error()]


def export(number):
    time.sleep(RENDER_SECONDS)  # Stands in for the renderer.
    while True:
        try:
            with open("exports.log", "a") as file:
                file.write(f"{number}\n")
                file.flush()
                os.fsync(file.fileno())
            return
        except OSError as error:
            log.warning("Failed to list export %s: %s", number, error)
            time.sleep(1)


def submit(pool, number):
    """Blocks while the pool has enough to do."""
    slots.acquire()
    task = pool.submit(export, number)
    task.add_done_callback(lambda _: slots.release())
    return task


config = {
    "bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"],
    "group.id": "workers",
    "max.poll.records": 64,
}
open("exports.log", "a").close()
consumer = ShareConsumer(config)
consumer.subscribe(["jobs"])
with ThreadPoolExecutor(THREADS) as pool:
    while not stopping.is_set():
        tasks = []
        for message in receive(consumer):
            if (number := job_id(message)) is None:
                log.warning(
                    "Skipping the record at %s@%s",
                    message.partition(),
                    message.offset(),
                )
            else:
                tasks.append(submit(pool, number))
        log.debug("Took %s jobs", len(tasks))
try:
    consumer.commit_sync(10)
except KafkaException as error:
    log.warning("Failed to acknowledge: %s", error)
consumer.close()
