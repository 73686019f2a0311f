"""Usage: worker.py BOOTSTRAP GROUP

The share consumer of workers.ts, with confluent-kafka.
"""

import select
import sys

from confluent_kafka import AcknowledgeType, ShareConsumer

bootstrap, group = sys.argv[1:]


def type_of(message):
    match message.value(), message.delivery_count():
        case b"reject", _:
            return AcknowledgeType.REJECT
        case (b"release", _) | (b"release-once", 1):
            return AcknowledgeType.RELEASE
        case _:
            return AcknowledgeType.ACCEPT


config = {"bootstrap.servers": bootstrap, "group.id": group, "share.acknowledgement.mode": "explicit"}
with ShareConsumer({**config, "reconnect.backoff.max.ms": 500}) as consumer:
    consumer.subscribe([group])
    while not select.select([sys.stdin], [], [], 0)[0]:
        finished = []
        messages = consumer.poll(0.1)
        for message in messages:
            if message.error():
                sys.exit(f"Failed to read a record: {message.error()}")
            print(f"got {message.partition()}@{message.offset()} {message.delivery_count()}", flush=True)
            consumer.acknowledge(message, type_of(message))
            if type_of(message) != AcknowledgeType.RELEASE:
                finished.append(message)
        if len(messages) == 0:
            continue
        for partition, error in consumer.commit_sync().items():
            if error:
                print(f"error {error.args[0].name()}", flush=True)
                continue
            for message in finished:
                if message.partition() == partition.partition:
                    print(f"done {message.partition()}@{message.offset()}", flush=True)
