"""An input operator: a reader thread fills a buffer, which the main thread writes to a file and checkpoints."""
import os
import queue
import sys
import threading
import time

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaException, TopicPartition

from common import CLIENT, FIXED, ids, stopping

CHECKPOINT_INTERVAL_S = 30
DISCOVERY_INTERVAL_S = 30
buffer = queue.Queue(1024)
checkpoints = queue.SimpleQueue()
commit_errors = []


def assign_new_partitions(consumer):
    """Starts each new partition at its committed offset, or else at its beginning. Returns whether that worked."""
    try:
        known = {each.partition for each in consumer.assignment()}
        partitions = consumer.list_topics("in", timeout=5).topics["in"].partitions
        new = [TopicPartition("in", each) for each in partitions if each not in known]
        for each in consumer.committed(new, timeout=5) if new else []:
            if each.error:
                raise KafkaException(each.error)
            low, high = consumer.get_watermark_offsets(each, timeout=5)
            offset = each.offset if low <= each.offset <= high else OFFSET_BEGINNING
            consumer.incremental_assign([TopicPartition("in", each.partition, offset)])
        return bool(partitions)
    except KafkaException as error:
        print("cannot assign the partitions:", error, flush=True)
        return False


def read():
    consumer = Consumer({
        **CLIENT,
        "group.id": "operator",
        "enable.auto.commit": False,
        "auto.offset.reset": "error",
        "on_commit": lambda error, _: error and commit_errors.append(error),
    })
    next_discovery = 0
    try:
        while not stopping.is_set():
            if time.monotonic() >= next_discovery:
                next_discovery = (DISCOVERY_INTERVAL_S if assign_new_partitions(consumer) else 1) + time.monotonic()
            while not checkpoints.empty():
                consumer.commit(offsets=checkpoints.get(), asynchronous=True)
            for record in consumer.consume(500, 0.1):
                if record.error():
                    raise KafkaException(record.error())
                buffer.put(record)
    except KafkaException as error:
        print("the reader has failed:", error, flush=True)
    finally:
        consumer.close()


reader = threading.Thread(target=read, daemon=True)
reader.start()
offsets = {}
next_checkpoint = time.monotonic() + CHECKPOINT_INTERVAL_S
with open("done.txt", "a", buffering=1) as done:
    while not stopping.is_set():
        try:
            record = buffer.get(timeout=0.1)
            done.writelines(f"{id}\n" for id in ids([record]))
            offsets[record.partition()] = record.offset() + 1
        except queue.Empty:
            pass
        if offsets and time.monotonic() >= next_checkpoint:
            os.fsync(done.fileno())
            checkpoints.put([TopicPartition("in", *each) for each in offsets.items()])
            next_checkpoint = time.monotonic() + CHECKPOINT_INTERVAL_S
        if commit_errors:
            sys.exit(f"a commit has failed: {commit_errors[0]}")
        if FIXED and not reader.is_alive() and not stopping.is_set():
            sys.exit("the reader thread has exited")
