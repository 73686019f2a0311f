"""Usage: consume.py BOOTSTRAP TOPIC PARTITION [--keys]

Reads one partition with librdkafka (read_uncommitted), up to the end offset that it had at the start. Prints
"OFFSET VALUE" for each record, or with --keys "OFFSET KEY VALUE", where "-" is a null value.
"""
import sys

from confluent_kafka import Consumer, KafkaError, TopicPartition

bootstrap, topic, partition = sys.argv[1], sys.argv[2], int(sys.argv[3])
consumer = Consumer({
    "bootstrap.servers": bootstrap,
    "group.id": "reader",
    "enable.auto.commit": False,
    "isolation.level": "read_uncommitted",
    "check.crcs": True,
    "fetch.wait.max.ms": 50,
    # A compacted log may have no record at the last offset.
    "enable.partition.eof": True,
})
shows_keys = "--keys" in sys.argv


def shown(message):
    value = message.value()
    text = "-" if value is None else value.decode()
    return "%s %s" % ((message.key() or b"-").decode(), text) if shows_keys else text



low, high = consumer.get_watermark_offsets(TopicPartition(topic, partition), timeout=30)
consumer.assign([TopicPartition(topic, partition, low)])
position = low
out = sys.stdout
while position < high:
    for message in consumer.consume(num_messages=10000, timeout=0.2):
        error = message.error()
        if error is not None and error.code() == KafkaError._PARTITION_EOF:
            position = max(position, message.offset())
        elif error is not None:
            sys.exit("error: %s" % error)
        else:
            out.write("%d %s\n" % (message.offset(), shown(message)))
            position = message.offset() + 1
consumer.close()
