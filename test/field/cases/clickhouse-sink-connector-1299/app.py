"""A sink task that queues its records, and a scheduled thread that inserts them into a table."""
import collections
import threading

import psycopg

from common import FIXED, ids, stopping
from plumbing import Reader, database, log

BUFFER_FLUSH_SECONDS = 30
queued, inserted = collections.deque(), collections.deque()


def drain(batches):
    return [message for _ in range(len(batches)) for message in batches.popleft()]


def insert(messages):
    try:
        with database() as connection:
            connection.execute("insert into events select unnest(%s::bigint[])", [ids(messages)])
        return True
    except psycopg.Error as error:
        log("the insert failed:", error)
        return False


def write():
    while not stopping.wait(BUFFER_FLUSH_SECONDS):
        if messages := drain(queued):
            while not insert(messages):
                if stopping.wait(3):
                    return
            inserted.append(messages)


threading.Thread(target=write, daemon=True).start()
reader = Reader({"group.id": "connect-sink", "auto.commit.interval.ms": 60_000})
while not stopping.is_set():
    if batch := reader.poll(0.2):
        queued.append(batch)
    durable = drain(inserted)
    reader.store(durable if FIXED else batch)
reader.close()
