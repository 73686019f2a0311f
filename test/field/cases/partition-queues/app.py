"""Queues the records of each partition for a thread of its own, which posts them to an HTTP service."""
import collections
import threading

from confluent_kafka import Consumer

from common import CLIENT, stopping
from plumbing import log, post


class Partition:
    """The records of one partition that wait for the service, those that are done, and the offset that is due next."""

    def __init__(self):
        self.queues, self.next_offset = (collections.deque(), collections.deque()), 0
        threading.Thread(target=self.work, daemon=True).start()

    def add(self, message):
        if message.offset() >= self.next_offset:
            self.next_offset = message.offset() + 1
            self.queues[0].append(message)

    def work(self):
        while not stopping.is_set():
            waiting, done = self.queues
            if not waiting:
                stopping.wait(0.02)
            elif post(waiting[0]):
                done.append(waiting.popleft())
            else:
                stopping.wait(0.5)

    def store(self):
        _, done = self.queues
        while done:
            consumer.store_offsets(done.popleft())

    def revoke(self):
        """The next owner reads the waiting records again, from the committed offset."""
        self.queues = collections.deque(), collections.deque()
        self.next_offset = 0


def on_revoke(_, revoked):
    for each in revoked:
        partitions[each.partition].revoke()


partitions = collections.defaultdict(Partition)
consumer = Consumer({
    **CLIENT,
    "group.id": "queues",
    "enable.auto.offset.store": False,
    "partition.assignment.strategy": "cooperative-sticky",
})
consumer.subscribe(["in"], on_revoke=on_revoke)
while not stopping.is_set():
    message = consumer.poll(0.1)
    if message is not None and message.error():
        log(message.error())
    elif message is not None:
        partitions[message.partition()].add(message)
    for partition in partitions.values():
        partition.store()
consumer.close()
