"""Usage: consume.py BOOTSTRAP TOPIC PARTITION[,PARTITION...] [--keys]

Reads each partition with librdkafka (read_uncommitted), up to the end offset that it had at the start. Prints
"OFFSET VALUE" for each record, or with --keys "OFFSET KEY VALUE", where "-" is a null value.
The line "---" separates the partitions.
"""
import sys

from confluent_kafka import Consumer, KafkaError, TopicPartition

bootstrap, topic, partitions = sys.argv[1], sys.argv[2], [int(each) for each in sys.argv[3].split(",")]
consumer = Consumer({
    "bootstrap.servers": bootstrap,
    "group.id": "reader",
    "enable.auto.commit": False,
    # Retention may raise the log start offset after it was looked up. The default would then skip the whole log.
    "auto.offset.reset": "earliest",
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


ranges = {each: consumer.get_watermark_offsets(TopicPartition(topic, each), timeout=30) for each in partitions}
positions = {each: low for each, (low, _) in ranges.items()}
lines = {each: [] for each in partitions}
consumer.assign([TopicPartition(topic, each, low) for each, low in positions.items()])
while any(positions[each] < high for each, (_, high) in ranges.items()):
    for message in consumer.consume(num_messages=10000, timeout=0.2):
        error, partition = message.error(), message.partition()
        if error is not None and error.code() == KafkaError._PARTITION_EOF:
            positions[partition] = max(positions[partition], message.offset())
        elif error is not None:
            sys.exit("error: %s" % error)
        else:
            lines[partition].append("%d %s\n" % (message.offset(), shown(message)))
            positions[partition] = message.offset() + 1
consumer.close()
sys.stdout.write("---\n".join("".join(lines[each]) for each in partitions))
