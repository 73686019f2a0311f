"""A telemetry receiver that writes what it can decode to a file, and marks every record as consumed."""
import json
import time

from confluent_kafka import Consumer, KafkaException

from common import CLIENT, FIXED, stopping

CONFIG = {
    **CLIENT,
    "group.id": "receiver",
    "enable.auto.offset.store": False,
    "auto.commit.interval.ms": 1000,
    "session.timeout.ms": 10_000,
}


def mark(consumer, record):
    try:
        consumer.store_offsets(record)
    except KafkaException:
        pass  # The partition is no longer ours.


def run_session(consumer, done):
    while not stopping.is_set():
        if (record := consumer.poll(0.1)) is None:
            continue
        if record.error():
            return print("the consumer has failed:", record.error(), flush=True)
        try:
            done.write(f"{int(json.loads(record.value())['id'])}\n")
        except (TypeError, ValueError, KeyError):
            if not FIXED:
                mark(consumer, record)
                age_s = int(time.time() - record.timestamp()[1] / 1000)
                return print(f"restarting the consumer after an invalid record that is {age_s} s old", flush=True)
            print("skipping an invalid record", flush=True)
        mark(consumer, record)


with open("done.txt", "a", buffering=1) as done:
    while not stopping.is_set():
        consumer = Consumer(CONFIG)
        consumer.subscribe(["in"])
        run_session(consumer, done)
        consumer.close()
