"""A streaming job: a source reads a topic, and a sink posts each record. Checkpoint barriers travel with the records."""
import http.client
import json
import os
import queue
import threading
import time
import urllib.request

from confluent_kafka import Consumer, KafkaException, TopicPartition

from common import CLIENT, FIXED, ids, stopping

CHECKPOINT_INTERVAL_S = 10
CHANNEL_SIZE = 2000
COMMITS_AT_CHECKPOINT = FIXED
OFFSET_CONFIG = {"enable.auto.commit": False} if FIXED else {"enable.auto.commit": True, "auto.offset.reset": "latest"}

channel = queue.Queue(CHANNEL_SIZE)
finalized = queue.SimpleQueue()


def post(id):
    while True:
        try:
            return urllib.request.urlopen(os.environ["SERVICE_URL"], json.dumps({"id": id}).encode(), timeout=30).read()
        except (OSError, http.client.HTTPException) as error:
            print("retrying:", error, flush=True)
            time.sleep(1)


def run_sink():
    while True:
        item = channel.get()
        if isinstance(item, list):  # A barrier, with the offsets after the records before it
            finalized.put(item)
        else:
            for id in ids([item]):
                post(id)


def emit(item):
    """Waits while the channel is full. Emits nothing once the job is cancelled."""
    while not stopping.is_set():
        try:
            return channel.put(item, timeout=0.1)
        except queue.Full:
            pass


threading.Thread(target=run_sink, daemon=True).start()
consumer = Consumer({**CLIENT, "group.id": "job", "session.timeout.ms": 10_000, **OFFSET_CONFIG})
consumer.subscribe(["in"])
offsets = {}
next_checkpoint = time.monotonic() + CHECKPOINT_INTERVAL_S
try:
    while not stopping.is_set():
        for record in consumer.consume(500, 0.1):
            if record.error():
                raise KafkaException(record.error())
            emit(record)
            offsets[record.partition()] = record.offset() + 1
        if offsets and time.monotonic() >= next_checkpoint:
            emit([TopicPartition("in", *each) for each in offsets.items()])
            next_checkpoint = time.monotonic() + CHECKPOINT_INTERVAL_S
        while not finalized.empty():
            checkpoint = finalized.get()
            if COMMITS_AT_CHECKPOINT:
                consumer.commit(offsets=checkpoint, asynchronous=True)
finally:
    consumer.close()
