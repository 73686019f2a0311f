# Usage: pipeline.py avro|protobuf safe|lossy
# Writes an invoice for each order. The id is only in the value, as a long. The lossy twin commits before it flushes.
import os
import signal
import sys

from confluent_kafka import Consumer, KafkaException, Producer
from serdes import id_of, invoice_of

cluster = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
consumer = Consumer({
    **cluster,
    "group.id": "billing",
    "auto.offset.reset": "earliest",
    "enable.auto.commit": False,
    "session.timeout.ms": 6000,
})
producer = Producer({**cluster, "enable.idempotence": True})
stop_signals = []
signal.signal(signal.SIGTERM, lambda number, _: stop_signals.append(number))


def check(error, _):
    if error:
        raise KafkaException(error)


consumer.subscribe(["orders"])
while not stop_signals:
    records = [each for each in consumer.consume(100, 0.1) if not each.error()]
    if not records:
        continue
    for record in records:
        producer.produce("invoices", invoice_of(id_of(record)), on_delivery=check)
    if sys.argv[2] == "safe":
        producer.flush()
    consumer.commit()
    producer.poll(0)
producer.flush()
consumer.close()
