"""Opens an invoice for each job. A job is accepted once its row is stored."""

import json
import logging
import os
import signal
import threading

import psycopg
from confluent_kafka import AcknowledgeType, KafkaException, ShareConsumer

logging.basicConfig(level=logging.INFO)
log = logging.getLogger("worker")
stopping = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stopping.set())


class Invoices:
    connection = None

    def open(self, number):
        """Returns whether the invoice is stored."""
        try:
            if self.connection is None:
                self.connection = psycopg.connect(
                    os.environ["DATABASE_URL"],
                    autocommit=True,
                    connect_timeout=5,
                    keepalives_idle=5,
                    tcp_user_timeout=15000,
                )
            self.connection.execute(
                "insert into invoices values (%s) on conflict do nothing", [number]
            )
        except psycopg.Error as error:
            log.warning("Failed to store invoice %s: %s", number, error)
            if self.connection is not None:
                self.connection.close()
            self.connection = None
            return False
        return True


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


def handle(invoices, message):
    number = job_id(message)
    if number is None:
        log.warning(
            "Rejecting the record at %s@%s", message.partition(), message.offset()
        )
        return AcknowledgeType.REJECT
    if stopping.is_set():
        return AcknowledgeType.RELEASE
    if not invoices.open(number):
        return AcknowledgeType.RELEASE
    return AcknowledgeType.ACCEPT


config = {
    "bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"],
    "group.id": "workers",
    "share.acknowledgement.mode": "explicit",
    "max.poll.records": 50,
}
invoices = Invoices()
with ShareConsumer(config) as consumer:
    consumer.subscribe(["jobs"])
    while not stopping.is_set():
        outcomes = set()
        for message in receive(consumer):
            outcome = handle(invoices, message)
            consumer.acknowledge(message, outcome)
            outcomes.add(outcome)
        if outcomes:
            commit(consumer)
        if AcknowledgeType.RELEASE in outcomes:
            stopping.wait(1)
