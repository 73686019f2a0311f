"""A queue worker: takes jobs from a share group, and posts each to an HTTP service."""
import json
import os
import signal
import threading
from http.client import HTTPException
from urllib.request import Request, urlopen

from confluent_kafka import AcknowledgeType, KafkaException, ShareConsumer

RETRY_SECONDS = 0.5
CONFIG = {
    "bootstrap.servers": os.environ["KAFKA_BROKERS"],
    "group.id": "workers",
    "share.acknowledgement.mode": "explicit",
    # This client cannot renew a lock, so a batch must be small enough to finish within it.
    "max.poll.records": 10,
}
stopping = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stopping.set())


def store(job_id):
    headers = {"Content-Type": "application/json", "Idempotency-Key": str(job_id)}
    urlopen(Request(os.environ["SERVICE_URL"], json.dumps({"id": job_id}).encode(), headers), timeout=5).close()


def process(message):
    """Stores one job, and returns how to acknowledge its record."""
    try:
        job_id = int(json.loads(message.value())["id"])
    except (KeyError, TypeError, ValueError) as error:
        print(f"Rejecting the invalid record {message.partition()}@{message.offset()}: {error}")
        return AcknowledgeType.REJECT
    while not stopping.is_set():
        try:
            store(job_id)
            return AcknowledgeType.ACCEPT
        except (OSError, HTTPException) as error:
            print(f"Failed to store job {job_id}: {error}")
            stopping.wait(RETRY_SECONDS)
    return AcknowledgeType.RELEASE


def process_batch(consumer):
    messages = consumer.poll(0.5)
    for message in messages:
        if message.error():
            print(f"Failed to read a record: {message.error()}")
            continue
        consumer.acknowledge(message, process(message))
    if len(messages) == 0:
        return
    for partition, error in consumer.commit_sync(10).items():
        if error:
            print(f"Failed to acknowledge records of partition {partition.partition}, which will be delivered again: {error}")


with ShareConsumer(CONFIG) as consumer:
    consumer.subscribe(["jobs"])
    while not stopping.is_set():
        try:
            process_batch(consumer)
        except KafkaException as error:
            if error.args[0].fatal():
                raise
            print(f"Kafka error: {error}")
