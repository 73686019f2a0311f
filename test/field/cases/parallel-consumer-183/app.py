"""Processes records concurrently, with a poll thread, a control thread and a pool of workers."""
import collections
import os
import queue
import threading
from concurrent.futures import ThreadPoolExecutor

from common import FIXED, ids, stopping
from plumbing import Progress, Reader

MAX_CONCURRENCY = 16
MAX_MAILBOX_SIZE = 1000
Work = collections.namedtuple("Work", "epoch message")

epoch = Progress()  # Each rebalance replaces it, which makes all earlier work stale.
shard = {}
mailbox, committable = queue.Queue(), collections.deque()
output = os.open("done.txt", os.O_APPEND | os.O_CREAT | os.O_WRONLY)
workers = ThreadPoolExecutor(MAX_CONCURRENCY)


def position(message):
    return message.partition(), message.offset()


def on_rebalance(*_):
    global epoch
    epoch = Progress()
    shard.clear()


def register(batch_epoch, batch):
    if batch_epoch is not epoch:
        return
    for message in batch:
        batch_epoch.start(message)
        resident = shard.get(position(message))
        if resident is None or FIXED and resident.epoch is not epoch:
            shard[position(message)] = work = Work(batch_epoch, message)
            workers.submit(process, work)


def process(work):
    if work.epoch is epoch:
        for id in ids([work.message]):
            os.write(output, b"%d\n" % id)
        mailbox.put((complete, work))


def complete(work):
    if shard.get(position(work.message)) is work:
        shard.pop(position(work.message), None)
    work.epoch.finish(work.message)
    committable.extend(work.epoch.take_committable())


def control():
    while True:
        handler, *arguments = mailbox.get()
        handler(*arguments)


threading.Thread(target=control, daemon=True).start()
reader = Reader({"group.id": "parallel", "auto.commit.interval.ms": 5000}, on_rebalance, on_rebalance)
while not stopping.is_set():
    if mailbox.qsize() >= MAX_MAILBOX_SIZE:
        stopping.wait(0.05)
    elif batch := reader.poll(0.2):
        mailbox.put((register, epoch, batch))
    reader.store([committable.popleft() for _ in range(len(committable))])
reader.close()
