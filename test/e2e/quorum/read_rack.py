"""Reads one partition with librdkafka from a rack: read_rack.py BOOTSTRAP TOPIC RACK

For each offset that it is given on standard input it reads up to there, and prints it again. Ends with a message when
an offset is missing, comes twice or goes back.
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
