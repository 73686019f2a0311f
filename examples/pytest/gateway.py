"""Usage: gateway.py ACKS

Writes each line of its input to the topic "orders".
"""

import os
import sys

from confluent_kafka import Producer

brokers = os.environ["KAFKA_BOOTSTRAP_SERVERS"]
producer = Producer({"bootstrap.servers": brokers, "acks": sys.argv[1]})
for order in sys.stdin:
    producer.produce("orders", order.strip())
    producer.flush()
