"""Usage: read_rack.py BOOTSTRAP TOPIC RACK

Consumes one partition with librdkafka and client.rack set. For each offset on stdin, reads up to that offset and
echoes it. Exits with an error if an offset is skipped, repeated or out of order.
"""
import sys

from confluent_kafka import Consumer, TopicPartition

bootstrap, topic, rack = sys.argv[1:]
consumer = Consumer({
    "bootstrap.servers": bootstrap,
    "group.id": "rack",
    "client.rack": rack,
    "enable.auto.commit": False,
    "auto.offset.reset": "error",
    "fetch.wait.max.ms": 50,
    "log_level": 0,
})
consumer.assign([TopicPartition(topic, 0, 0)])
position = 0
for line in sys.stdin:
    while position < int(line):
        message = consumer.poll(60)
        if message is None:
            sys.exit("nothing comes at %d" % position)
        if message.error() is not None:
            if message.error().retriable() or message.error().code() < 0:
                continue
            sys.exit("error: %s" % message.error())
        if message.offset() != position:
            sys.exit("%d instead of %d" % (message.offset(), position))
        position += 1
    print(position, flush=True)
consumer.close()
