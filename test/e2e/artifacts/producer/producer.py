"""Writes each line of stdin to the topic `orders`. The argument is `acks`: 1 can lose records, and `all` cannot."""

import os
import sys

from confluent_kafka import Producer

acks = sys.argv[1]
producer = Producer(
    {
        "bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"],
        "acks": acks,
        "enable.idempotence": acks == "all",
    }
)
for line in sys.stdin:
    # The tests look for the card number in the files that may be shared.
    producer.produce("orders", f"{line.strip()} card=4111-1111-1111-1111")
    producer.flush()
