"""Copies each order to the topic `invoices` with a plain producer, and then commits its offset.

Each callback and error of the consumer and the producer becomes a line of events.log.
"""

import json
import os
import signal
import sys
import time

from confluent_kafka import Consumer, KafkaException, Producer

BACKOFF_S = 0.2

events = os.open("events.log", os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o644)
is_running = True


def log(*words):
    line = " ".join(map(str, words)).replace("\n", " ")
    os.write(events, f"{time.time_ns() // 1_000_000} {line}\n".encode())


def log_error(source, error):
    log(source, error.name(), error.str())
    if error.fatal():
        sys.exit(1)


def stop(*_):
    global is_running
    log("SIGTERM")
    is_running = False


def config(role):
    return {
        "bootstrap.servers": os.environ["KAFKA_BROKERS"],
        "topic.metadata.refresh.interval.ms": 5_000,
        "error_cb": lambda error: log_error(f"{role} error_cb", error),
        "throttle_cb": lambda event: log(role, "throttle_cb", event.throttle_time),
    }


def listener(name):
    return lambda _, partitions: log(name, *(f"{p.topic}-{p.partition}" for p in partitions))


def is_valid(value):
    if value is None:
        log("value None")
        return False
    try:
        if not isinstance(json.loads(value)["id"], int):
            raise TypeError("The id is no integer")
    except (ValueError, TypeError, KeyError) as error:
        log("value", type(error).__name__, error)
        return False
    return True


def deliver(message):
    """Repeats a write until it is acknowledged. Returns False if SIGTERM comes first."""
    while is_running:
        reports = []
        try:
            producer.produce(
                "invoices",
                message.value(),
                message.key(),
                on_delivery=lambda error, _: reports.append(error),
            )
        except BufferError as error:
            log("produce BufferError", error)
        except KafkaException as error:
            log_error("produce", error.args[0])
        producer.flush()
        if reports and reports[0] is None:
            return True
        for error in reports:
            log_error("on_delivery", error)
        time.sleep(BACKOFF_S)
    return False


def commit(message):
    """After a failure, the next commit covers this record, or the record is delivered again."""
    try:
        for partition in consumer.commit(message, asynchronous=False):
            if partition.error:
                log_error("commit", partition.error)
    except KafkaException as error:
        log_error("commit", error.args[0])


log("start")
signal.signal(signal.SIGTERM, stop)
# The delivery timeout is shorter than a run's outage. The default of five minutes is not.
producer = Producer(config("producer") | {"enable.idempotence": True, "message.timeout.ms": 20_000})
consumer = Consumer(
    config("consumer")
    | {"group.id": "probe", "enable.auto.commit": False, "auto.offset.reset": "earliest"}
)
consumer.subscribe(
    ["orders"], **{name: listener(name) for name in ("on_assign", "on_revoke", "on_lost")}
)
while is_running:
    producer.poll(0)
    message = consumer.poll(0.1)
    if message is None:
        continue
    if message.error():
        log_error("poll", message.error())
    elif not is_valid(message.value()) or deliver(message):
        commit(message)
consumer.close()
