"""A spout that replays failed tuples from Kafka, and a bolt that posts ten tuples per second to an HTTP service."""
import collections
import queue
import threading
import time

from confluent_kafka import TopicPartition

from common import FIXED, stopping
from plumbing import Progress, Reader, post

MAX_UNCOMMITTED_OFFSETS = 100
MAX_RETRY_DELAY_SECONDS = 10
tuples, results = queue.Queue(), collections.deque()


def reset():
    """Starts the state of an assignment. `failed` has the time of each retry, and `sought` the retries to be fetched."""
    global progress, failed, sought
    progress, failed, sought = Progress(), {}, {}


def position(message):
    return message.partition(), message.offset()


def bolt():
    while True:
        owner, message, attempt = tuples.get()
        if owner is progress:
            results.append((owner, message, attempt, post(message)))
            time.sleep(0.1)


def collect_results():
    while results:
        owner, message, attempt, is_acked = results.popleft()
        if is_acked:
            owner.finish(message)
        elif owner is progress:
            delay = min(MAX_RETRY_DELAY_SECONDS, 0.002 * 2 ** min(attempt, 20))
            failed[position(message)] = (time.monotonic() + delay, message, attempt + 1)


def seek_to_retries(due):
    sought.update({key: failed.pop(key)[1:] for key in due})
    for partition, offset in dict(sorted(due, reverse=True)).items():
        if sought:
            reader.seek(TopicPartition("in", partition, offset))


def emit(message):
    partition, offset = position(message)
    for key in [key for key in sought if key[0] == partition and key[1] < offset]:
        progress.finish(sought.pop(key)[0])  # The log no longer has this record.
    if retry := sought.pop((partition, offset), None):
        tuples.put((progress, message, retry[1]))
    elif message not in progress:
        progress.start(message)
        tuples.put((progress, message, 0))


reset()
threading.Thread(target=bolt, daemon=True).start()
reader = Reader({"group.id": "spout", "auto.commit.interval.ms": 1000}, on_revoke=reset)
while not stopping.is_set():
    collect_results()
    reader.store(progress.take_committable())
    due = [key for key, (retry_at, *_) in failed.items() if retry_at <= time.monotonic()]
    if len(progress) < MAX_UNCOMMITTED_OFFSETS or FIXED and (due or sought):
        if due and not sought:
            seek_to_retries(due)
        for message in reader.poll(0.2):
            emit(message)
    else:
        stopping.wait(0.1)
reader.close()
