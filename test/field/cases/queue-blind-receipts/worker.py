"""Queues a receipt in the topic mails for each job."""

import json
import logging
import os
import signal
import threading

from confluent_kafka import AcknowledgeType, KafkaException, Producer, ShareConsumer

logging.basicConfig(level=logging.INFO)
log = logging.getLogger("worker")
stopping = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stopping.set())

producer = Producer(
    {
        "bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"],
        "acks": "all",
        # Well within the 30 seconds of a job's lock.
        "delivery.timeout.ms": 10000,
    }
)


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
            raise KafkaException(message.error())
    return list(messages)


def commit(consumer):
    """A job whose acknowledgement fails is delivered again."""
    try:
        errors = [error for error in consumer.commit_sync(10).values() if error]
    except KafkaException as error:
        errors = [error]
    for error in errors:
        log.warning("Failed to acknowledge: %s", error)


def publish(numbers):
    """Sends the receipts and waits for the brokers. Returns the jobs whose receipt was delivered."""
    delivered = set()

    def report(error, mail):
        if error:
            log.warning("Failed to queue receipt %s: %s", mail.key(), error)
        else:
            delivered.add(int(mail.key()))

    for number in numbers:
        mail = json.dumps({"id": number, "template": "receipt"}, separators=(",", ":"))
        producer.produce("mails", key=str(number), value=mail, on_delivery=report)
    producer.flush()
    return delivered


def handle(consumer, messages):
    jobs = [(message, job_id(message)) for message in messages]
    waiting = {number for _, number in jobs if number is not None}
    if not stopping.is_set():
        publish(waiting)
        waiting.clear()
    for message, number in jobs:
        if number is None:
            log.warning(
                "Rejecting the record at %s@%s", message.partition(), message.offset()
            )
            consumer.acknowledge(message, AcknowledgeType.REJECT)
        elif number in waiting:
            consumer.acknowledge(message, AcknowledgeType.RELEASE)
        else:
            consumer.acknowledge(message, AcknowledgeType.ACCEPT)


config = {
    "bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"],
    "group.id": "workers",
    "share.acknowledgement.mode": "explicit",
    "max.poll.records": 50,
}
with ShareConsumer(config) as consumer:
    consumer.subscribe(["jobs"])
    while not stopping.is_set():
        if messages := receive(consumer):
            handle(consumer, messages)
            commit(consumer)
