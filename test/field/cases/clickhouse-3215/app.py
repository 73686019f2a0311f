"""Streams blocks of records into a table, with a consumer that it claims from a pool."""
import queue
import time

import psycopg

from common import FIXED, ids, stopping
from plumbing import Reader, database, log

FLUSH_INTERVAL_SECONDS = 7.5
MAX_BLOCK_SIZE = 65_536


def claim():
    while not stopping.is_set():
        try:
            return pool.get(timeout=0.5)
        except queue.Empty:
            pass
    raise InterruptedError("the server is shutting down")


def copy_block(reader, connection):
    try:
        block, deadline = [], time.monotonic() + FLUSH_INTERVAL_SECONDS
        while len(block) < MAX_BLOCK_SIZE and time.monotonic() < deadline and not stopping.is_set():
            block += reader.poll(0.5, MAX_BLOCK_SIZE - len(block))
        if block:
            connection.execute("insert into events select unnest(%s::bigint[])", [ids(block)])
            reader.store(block)
    except psycopg.Error:
        reader.reopen()
        raise
    finally:
        pool.put(reader)


def stream_to_table():
    reader = None if FIXED else claim()
    with database() as connection:
        copy_block(reader or claim(), connection)


only_reader = Reader({"group.id": "engine", "auto.commit.interval.ms": 500})
pool = queue.Queue()
pool.put(only_reader)
while not stopping.is_set():
    try:
        stream_to_table()
    except (psycopg.Error, InterruptedError) as error:
        log("streaming failed:", error)
        stopping.wait(0.5)
only_reader.close()
