"""Credits loyalty points. The worker is idempotent: each job adds exactly one row."""

import json
import logging
import os
import signal
import threading

import psycopg
from confluent_kafka import AcknowledgeType, KafkaException, ShareConsumer

POINTS = 10

logging.basicConfig(level=logging.INFO)
log = logging.getLogger("worker")
stopping = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stopping.set())


class Credits:
    connection = None

    def add(self, number, is_retry):
        if self.connection is None:
            self.connection = psycopg.connect(
                os.environ["DATABASE_URL"],
                autocommit=True,
                connect_timeout=5,
                keepalives_idle=5,
                tcp_user_timeout=15000,
                options="-c idle_in_transaction_session_timeout=10s",
            )
        with self.connection.transaction():
            self.connection.execute(
                "select pg_advisory_xact_lock(%s::bigint)", [number]
            )
            if is_retry and self.has(number):
                return
            self.connection.execute(
                "insert into credits values (%s, %s)", [number, POINTS]
            )

    def has(self, number):
        return (
            self.connection.execute(
                "select 1 from credits where id = %s", [number]
            ).fetchone()
            is not None
        )

    def disconnect(self):
        if self.connection is not None:
            self.connection.close()
        self.connection = None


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


def handle(ledger, message):
    number = job_id(message)
    if number is None:
        log.warning(
            "Rejecting the record at %s@%s", message.partition(), message.offset()
        )
        return AcknowledgeType.REJECT
    is_retry = message.delivery_count() > 1
    while not stopping.is_set():
        try:
            ledger.add(number, is_retry)
            return AcknowledgeType.ACCEPT
        except psycopg.Error as error:
            log.warning("Failed to credit job %s: %s", number, error)
            ledger.disconnect()
            is_retry = True
            stopping.wait(1)
    return AcknowledgeType.RELEASE


config = {
    "bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"],
    "group.id": "workers",
    "share.acknowledgement.mode": "explicit",
    "max.poll.records": 50,
}
ledger = Credits()
with ShareConsumer(config) as consumer:
    consumer.subscribe(["jobs"])
    while not stopping.is_set():
        if messages := receive(consumer):
            for message in messages:
                consumer.acknowledge(message, handle(ledger, message))
            commit(consumer)
