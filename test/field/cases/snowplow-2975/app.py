"""Enriches raw events, and hands them to an asynchronous producer."""
import contextlib

from common import FIXED, ids, stopping
from plumbing import Reader
from service import DISCOVERY, Writer

writer = Writer()
with contextlib.closing(Reader({"group.id": "enrich", "auto.commit.interval.ms": 1000, **DISCOVERY})) as reader:
    while not stopping.is_set():
        batch = reader.poll(0.1)
        writer.start("enriched", [{"id": id, "platform": "web"} for id in ids(batch)])
        if FIXED:
            writer.flush()
        else:
            writer.poll()
        # Like the auto-commit of the Java consumer, this covers a batch once the loop has come back to poll.
        reader.store(batch)
    writer.flush()
