"""A stream task that buffers raw records per partition, skips the corrupted ones, and forwards the others to a topic."""
import collections
import contextlib

from confluent_kafka import TopicPartition

from common import FIXED, ids, stopping
from plumbing import Reader
from service import DISCOVERY, Writer

MAX_POLL_RECORDS = 1000
BUFFERED_RECORDS_PER_PARTITION = 10
paused = set()


class RecordQueue:
    """The buffer of one partition. Only its head is deserialized, and corrupted records are dropped when they reach it."""

    def __init__(self, messages):
        self.raw, self.head = collections.deque(messages), []
        self.take()

    def __len__(self):
        return len(self.raw) + len(self.head)

    def take(self):
        taken, self.head = self.head, []
        while self.raw and not self.head:
            self.head = ids([self.raw.popleft()])
        return taken


def resume(partition):
    if partition in paused:
        paused.remove(partition)
        reader.consumer.resume([TopicPartition("in", partition)])


def resume_all():
    """The Java consumer forgets the pause of a revoked partition, but librdkafka does not."""
    with contextlib.suppress(RuntimeError):  # The consumer is already closed.
        for partition in list(paused):
            resume(partition)
    paused.clear()


def process(partition, queue):
    if len(queue) > BUFFERED_RECORDS_PER_PARTITION:
        paused.add(partition)
        reader.consumer.pause([TopicPartition("in", partition)])
    while queue:
        writer.start("out", [{"id": id} for id in queue.take()])
        if len(queue) <= BUFFERED_RECORDS_PER_PARTITION if FIXED else len(queue) == BUFFERED_RECORDS_PER_PARTITION:
            resume(partition)


writer = Writer()
with contextlib.closing(Reader({"group.id": "stream", **DISCOVERY}, on_revoke=resume_all)) as reader:
    while not stopping.is_set():
        batch = reader.poll(0.1, MAX_POLL_RECORDS)
        for partition in {each.partition() for each in batch}:
            process(partition, RecordQueue(each for each in batch if each.partition() == partition))
        writer.flush()
        reader.store(batch)
