"""The librdkafka clients of the audit tests. Each runs until stdin closes.

    clients.py produce BOOTSTRAP TOPIC [CONFIG=VALUE ...]
    clients.py consume BOOTSTRAP TOPIC [CONFIG=VALUE ...]

`produce` sends 0, 1, 2, ... as both key and value. It prints "PARTITION OFFSET VALUE" for each acknowledgement.

`consume` reads in a group, with auto-commit. It prints "PARTITION OFFSET VALUE" for each record.
"""
import itertools
import select
import sys

from confluent_kafka import Consumer, Producer

SEND_INTERVAL_SECONDS = 0.02
RECORDS_PER_INTERVAL = 4

role, bootstrap, topic, *overrides = sys.argv[1:]
CONFIG = {
    "bootstrap.servers": bootstrap,
    "reconnect.backoff.ms": 50,
    "reconnect.backoff.max.ms": 200,
    "retry.backoff.ms": 20,
    "retry.backoff.max.ms": 200,
    "topic.metadata.refresh.interval.ms": 1000,
    "log_level": 2,
    **dict(each.split("=", 1) for each in overrides),
}


def has_stdin_closed(timeout_seconds):
    return bool(select.select([sys.stdin], [], [], timeout_seconds)[0])


def report(message):
    print(message.partition(), message.offset(), (message.value() or b"").decode(), flush=True)


def produce():
    def on_delivery(error, message):
        if error is not None:
            sys.exit(f"Failed to produce {message.value()}: {error}")
        report(message)

    producer = Producer({"message.timeout.ms": 0, "on_delivery": on_delivery, **CONFIG})
    numbers = map(str, itertools.count())
    while not has_stdin_closed(SEND_INTERVAL_SECONDS):
        for number in itertools.islice(numbers, RECORDS_PER_INTERVAL):
            producer.produce(topic, number, number)
        producer.poll(0)
    producer.flush()


def consume():
    # With group.protocol=consumer, these are configs of the broker.
    timeouts = {} if CONFIG.get("group.protocol") == "consumer" else {"session.timeout.ms": 6000, "heartbeat.interval.ms": 500}
    # An auto-commit does not wait for the previous one. If they outpace a busy broker, heartbeats time out behind them.
    consumer = Consumer({
        "auto.offset.reset": "earliest", "auto.commit.interval.ms": 500, "fetch.wait.max.ms": 100, **timeouts, **CONFIG})
    consumer.subscribe([topic])
    while not has_stdin_closed(0):
        for message in consumer.consume(1000, 0.05):
            if message.error() is None:
                report(message)
    consumer.close()


{"produce": produce, "consume": consume}[role]()
