"""Projects each event into a table, and skips the events that the table already has."""
import contextlib

from common import FIXED, ids, stopping
from plumbing import Reader
from service import DISCOVERY, execute

PROJECT = "insert into events select * from unnest(%s::text[], %s::bigint[]) on conflict (dedup_key) do nothing"


def dedup_key(message, id):
    return str(id) if FIXED else f"{message.topic()}/{message.partition()}/{message.offset()}"


with contextlib.closing(Reader({"group.id": "projection", **DISCOVERY})) as reader:
    while not stopping.is_set():
        batch = reader.poll(0.5)
        if events := {dedup_key(message, id): id for message in batch for id in ids([message])}:
            execute(PROJECT, [list(events), list(events.values())])
        reader.store(batch)
