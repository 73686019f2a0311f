"""A source that runs one sync after another. Each collects records up to a limit, and appends them to a file."""
import contextlib
import json
import os

from common import FIXED, ids, stopping
from plumbing import Reader, log
from service import DISCOVERY

MAX_RECORDS_PER_SYNC = 1000
MAX_POLL_RECORDS = 500
POLL_SECONDS = 0.1
REPEATED_CALLS = 3
SYNC_INTERVAL_SECONDS = 1


def read():
    """Returns the records of one sync, and all that the consumer has returned, which make up its position."""
    collected, polled, empty_polls = [], [], 0
    while empty_polls <= REPEATED_CALLS and not stopping.is_set():
        batch = reader.poll(POLL_SECONDS, MAX_POLL_RECORDS)
        polled += batch
        if FIXED:
            collected += batch
        if not batch:
            empty_polls += 1
        elif len(collected) > MAX_RECORDS_PER_SYNC:
            log("the sync has reached its limit")
            break
        elif not FIXED:
            collected += batch
    return collected, polled


def write(messages):
    with open("destination.jsonl", "a") as destination:
        destination.write("".join(json.dumps({"id": id}) + "\n" for id in ids(messages)))
        destination.flush()
        os.fsync(destination.fileno())


with contextlib.closing(Reader({"group.id": "source", **DISCOVERY})) as reader:
    while not stopping.is_set():
        collected, polled = read()
        write(collected)
        reader.store(polled)
        stopping.wait(SYNC_INTERVAL_SECONDS)
