# Usage: producer.py avro|protobuf
# Writes invoices with short ids of its own, and prints each that the leader alone has acknowledged.
import itertools
import os
import signal
import time

from confluent_kafka import Producer
from serdes import invoice_of

producer = Producer({"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], "acks": 1})
stop_signals = []
signal.signal(signal.SIGTERM, lambda number, _: stop_signals.append(number))


def report(order_id):
    return lambda error, _: error or print("accepted", order_id, flush=True)


for order_id in itertools.takewhile(lambda _: not stop_signals, itertools.count(1)):
    producer.produce("invoices", invoice_of(order_id), on_delivery=report(order_id))
    producer.poll(0)
    time.sleep(0.02)
producer.flush()
