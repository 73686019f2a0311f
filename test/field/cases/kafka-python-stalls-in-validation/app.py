"""A consumer that commits after it has handled a batch. The twins differ in the client's version."""

import os
import signal
import sys
import threading

from kafka import KafkaConsumer
from kafka.errors import KafkaError

stopping = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stopping.set())
consumer = KafkaConsumer(
    "orders",
    bootstrap_servers=os.environ["KAFKA_BOOTSTRAP_SERVERS"].split(","),
    group_id="billing",
    auto_offset_reset="earliest",
    enable_auto_commit=False,
)

while not stopping.is_set():
    batches = consumer.poll(timeout_ms=1000)
    for records in batches.values():
        for record in records:
            print(f"handled {record.value.decode()}", flush=True)
    if batches:
        try:
            consumer.commit()
        except KafkaError as error:
            print(f"Failed to commit: {error!r}", file=sys.stderr)
consumer.close()
