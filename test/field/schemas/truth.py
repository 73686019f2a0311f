# Usage: truth.py avro|protobuf TOPIC
# Prints the id in each record of a topic, as Confluent's deserializer reads it.
import os
import sys

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, TopicPartition
from serdes import id_of

topic = sys.argv[2]
consumer = Consumer({
    "bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"],
    "group.id": "truth",
    "enable.auto.commit": False,
    "enable.partition.eof": True,
})
unread = set(consumer.list_topics(topic).topics[topic].partitions)
consumer.assign([TopicPartition(topic, each, OFFSET_BEGINNING) for each in unread])
while unread:
    record = consumer.poll()
    if not record.error():
        print(id_of(record))
    elif record.error().code() == KafkaError._PARTITION_EOF:
        unread.discard(record.partition())
