"""Feeds a pipeline from a topic, commits the oldest uncompleted offset, and slows down while too many are uncompleted."""
import json
import queue
import threading
from collections import defaultdict

from confluent_kafka import Consumer, KafkaException, TopicPartition

from common import CLIENT, FIXED, stopping

MAX_UNCOMPLETED_PER_PARTITION = 3000
BATCH_SIZE = 1000
THROTTLE_S = 5

consumer = Consumer({**CLIENT, "group.id": "pipeline", "enable.auto.commit": False})
waiting = queue.SimpleQueue()
completed = queue.SimpleQueue()
uncompleted = defaultdict(set)
lock = threading.Lock()


def complete(record):
    with lock:
        offsets = uncompleted[record.partition()]
        offsets.discard(record.offset())
        oldest = min(offsets, default=record.offset() + 1)
    completed.put(TopicPartition("in", record.partition(), oldest))


def commit_completed():
    """Runs between two polls: in confluent-kafka 2.16, another thread's commit() can wait for as long as the polls go on."""
    latest = {}
    while not completed.empty():
        position = completed.get()
        latest[position.partition] = position
    if latest:
        consumer.commit(offsets=list(latest.values()), asynchronous=True)


def run_pipeline():
    with open("done.txt", "a", buffering=1) as done:
        while (record := waiting.get()) is not None:
            try:
                done.write(f"{int(json.loads(record.value())['id'])}\n")
            except (TypeError, ValueError, KeyError):
                print("the pipeline has failed for an invalid record", flush=True)
                if FIXED:
                    with lock:
                        uncompleted[record.partition()].discard(record.offset())
            else:
                complete(record)


def next_records():
    queued = waiting.qsize()
    with lock:
        is_full = any(len(each) > MAX_UNCOMPLETED_PER_PARTITION for each in uncompleted.values())
    if not is_full:
        return consumer.consume(BATCH_SIZE, 1)
    print(f"too many uncompleted records, {queued} of them queued", flush=True)
    stopping.wait(THROTTLE_S)
    return consumer.consume(1, 0)  # Keeps the consumer in its group.


pipeline = threading.Thread(target=run_pipeline)
pipeline.start()
consumer.subscribe(["in"])
try:
    while pipeline.is_alive() and not stopping.is_set():
        commit_completed()
        for record in next_records():
            if record.error():
                raise KafkaException(record.error())
            with lock:
                uncompleted[record.partition()].add(record.offset())
            waiting.put(record)
finally:
    waiting.put(None)
    pipeline.join()
    commit_completed()
    consumer.close()
