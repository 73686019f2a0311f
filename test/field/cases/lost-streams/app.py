"""Copies the topic "in" to "out". Each partition has a stream, and the consumer polls only while one of them wants records."""
import contextlib
import json
import os

from confluent_kafka import Consumer, KafkaException, Producer

from common import CLIENT, FIXED, ids, records, stopping

producer = Producer({"bootstrap.servers": CLIENT["bootstrap.servers"], "enable.idempotence": True})
consumer = Consumer({**CLIENT, "group.id": "invoicer", "enable.auto.offset.store": False})
streams = {}


def delivered(error, _):
    if error:
        print("delivery failed:", error, flush=True)
        os._exit(1)


class Stream:
    def __init__(self):
        self.queue, self.ended = [], False

    def drain(self):
        batch, self.queue = self.queue, []
        if not batch:
            return
        for each in ids(batch):
            producer.produce("out", json.dumps({"invoice": each}), on_delivery=delivered)
        producer.flush()
        # If the partition has gone, its new owner repeats these records.
        with contextlib.suppress(KafkaException):
            consumer.store_offsets(batch[-1])


def assigned(_, partitions):
    streams.update({each.partition: Stream() for each in partitions})


def revoked(_, partitions):
    for each in partitions:
        streams.pop(each.partition, None)


def lost(_, partitions):
    for each in partitions:
        if each.partition in streams:
            streams[each.partition].ended = True
    if FIXED:
        revoked(_, partitions)


consumer.subscribe(["in"], on_assign=assigned, on_revoke=revoked, on_lost=lost)
while not stopping.is_set():
    if streams and all(stream.ended for stream in streams.values()):
        stopping.wait(0.05)
        continue
    for record in records(consumer.consume(500, 0.05)):
        if record.partition() in streams:
            streams[record.partition()].queue.append(record)
    for stream in streams.values():
        stream.drain()
consumer.close()
