"""Starts the image with the stock KafkaContainer, writes a record, and prints it as a consumer group reads it."""

from confluent_kafka import Consumer, Producer
from testcontainers.community.kafka import KafkaContainer

TIMEOUT_S = 60

with KafkaContainer("holdfast:8.0.0").with_kraft() as kafka:
    config = {"bootstrap.servers": kafka.get_bootstrap_server()}
    producer = Producer(config)
    producer.produce("orders", b"order 17")
    producer.flush(TIMEOUT_S)

    consumer = Consumer({**config, "group.id": "shop", "auto.offset.reset": "earliest"})
    consumer.subscribe(["orders"])
    print(consumer.poll(TIMEOUT_S).value().decode())
    consumer.close()
