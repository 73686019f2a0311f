"""An at-least-once consumer. Auto-commit commits only the offsets that it has stored after the work."""
import json
import os
import signal
import threading

from confluent_kafka import Consumer, KafkaError, KafkaException

stopping = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stopping.set())

consumer = Consumer({
    "bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"],
    "group.id": "billing",
    "auto.offset.reset": "earliest",
    "enable.auto.offset.store": False,
})


def handle(message):
    print(f"handled {json.loads(message.value())['id']}")
    try:
        consumer.store_offsets(message)
    except KafkaException as error:
        # _STATE: the partition was revoked. Its next owner handles the record again.
        if error.args[0].code() != KafkaError._STATE:
            raise


consumer.subscribe(["orders"])
try:
    while not stopping.is_set():
        message = consumer.poll(0.2)
        if message is None:
            continue
        # As in the client's own example, every error ends the process. One that is only logged can leave a
        # partition unread for good: https://github.com/confluentinc/librdkafka/issues/5586
        if message.error():
            raise KafkaException(message.error())
        handle(message)
finally:
    consumer.close()
