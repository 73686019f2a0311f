"""kafka-influxdb's worker, reader and writer. No release has a fix, so the twin keeps only the writer."""
import os
import time
from types import SimpleNamespace
from urllib.parse import urlparse

from confluent_kafka import Consumer
from kafka_influxdb.reader.confluent import Reader
from kafka_influxdb.worker import Worker
from kafka_influxdb.writer.influxdb_writer import InfluxDBWriter

brokers, influxdb = os.environ["KAFKA_BOOTSTRAP_SERVERS"], urlparse(os.environ["SERVICE_URL"])
writer = InfluxDBWriter(influxdb.hostname, influxdb.port, "root", "root", "metrics")

if os.environ["VARIANT"] == "buggy":
    host, port = brokers.rsplit(":", 1)
    # The worker checks buffer_timeout only when it is idle, so the buffer is sized for the feed's rate.
    config = SimpleNamespace(
        kafka_host=host, kafka_port=port, kafka_topic="orders", influxdb_dbname="metrics",
        buffer_size=10, buffer_timeout=1, statistics=False, reconnect_wait_time_ms=1000,
    )
    encoder = SimpleNamespace(encode=lambda value: [value.decode()])
    Worker(Reader(host, port, "metrics", "orders"), encoder, writer, config).consume()
else:
    consumer = Consumer({
        "bootstrap.servers": brokers, "group.id": "metrics", "auto.offset.reset": "earliest",
        "enable.auto.offset.store": False,
    })
    consumer.subscribe(["orders"])
    while True:
        if (record := consumer.poll(1)) is not None:
            if record.error():
                raise SystemExit(record.error())
            while not writer.write([record.value().decode()]):
                time.sleep(1)
            consumer.store_offsets(record)
