"""Runs a substream for each partition, which posts its records to an HTTP service and then commits them."""
import collections
import threading
import time

from confluent_kafka import TopicPartition

from common import FIXED, stopping
from plumbing import Reader, post

MAX_POLL_RECORDS = 500
WAIT_CLOSE_PARTITION_SECONDS = 0.5
substreams, processed = {}, collections.deque()


class Substream:
    def __init__(self):
        self.buffer, self.closes_at, self.closed = collections.deque(), None, threading.Event()
        threading.Thread(target=self.run, daemon=True).start()

    def run(self):
        while not self.closed.is_set():
            if not self.buffer:
                self.closed.wait(0.05)
            elif post(self.buffer[0]):
                processed.append(self.buffer.popleft())
            else:
                self.closed.wait(1)


def on_revoke():
    for substream in substreams.values():
        substream.closes_at = substream.closes_at or time.monotonic() + WAIT_CLOSE_PARTITION_SECONDS


def close(partition):
    substream = substreams.pop(partition)
    substream.closed.set()
    unprocessed = substream.buffer.copy()
    if FIXED and unprocessed and partition in reader.assigned:
        reader.seek(TopicPartition("in", partition, unprocessed[0].offset()))


reader = Reader({"group.id": "streams", "auto.commit.interval.ms": 1000}, on_revoke=on_revoke)
while not stopping.is_set():
    if any(len(each.buffer) >= MAX_POLL_RECORDS for each in substreams.values()):
        stopping.wait(0.05)
    else:
        for message in reader.poll(0.05, MAX_POLL_RECORDS):
            if message.partition() not in substreams:
                substreams[message.partition()] = Substream()
            substreams[message.partition()].buffer.append(message)
    for partition, substream in list(substreams.items()):
        if substream.closes_at and substream.closes_at <= time.monotonic():
            close(partition)
    reader.store([processed.popleft() for _ in range(len(processed))])
reader.close()
