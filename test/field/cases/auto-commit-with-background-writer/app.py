"""Indexes documents in bulk on a second thread, while the first one polls with auto-commit."""
import json
import os
import queue
import signal
import sys
import threading
import time

from confluent_kafka import Consumer, KafkaException

IS_FIXED = os.environ["VARIANT"] == "fixed"
BULK_WRITE_SECONDS = 0.3

stopping = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stopping.set())

consumer = Consumer({
    "bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"],
    "group.id": "indexer",
    "auto.offset.reset": "earliest",
    "enable.auto.offset.store": not IS_FIXED,
})
backlog, indexed = queue.Queue(), queue.Queue()


def store_offsets():
    """Runs on the polling thread: a call from another one can wait for as long as this one keeps polling."""
    while not indexed.empty():
        try:
            consumer.store_offsets(indexed.get())
        except KafkaException as error:
            # The partition was revoked. Its next owner indexes the document again.
            print(f"Failed to store an offset: {error}", file=sys.stderr)


def index_documents():
    while True:
        bulk = [backlog.get()]
        while not backlog.empty():
            bulk.append(backlog.get())
        time.sleep(BULK_WRITE_SECONDS)
        for message in bulk:
            sys.stdout.write(f"handled {json.loads(message.value())['id']}\n")
            if IS_FIXED:
                indexed.put(message)
            backlog.task_done()


threading.Thread(target=index_documents, daemon=True).start()
consumer.subscribe(["documents"])
while not stopping.is_set():
    store_offsets()
    message = consumer.poll(0.2)
    if message is None:
        continue
    if message.error():
        print(f"Failed to consume: {message.error()}", file=sys.stderr)
    else:
        backlog.put(message)
backlog.join()
store_offsets()
consumer.close()
