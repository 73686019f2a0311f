"""Enriches usage events with their billable metric from PostgreSQL. An event that cannot be enriched is a dead letter."""
import contextlib

import psycopg

from common import FIXED, ids, stopping
from plumbing import Reader, database, log
from service import DISCOVERY, Writer, back_off


def fetch_metric():
    with database() as connection:
        return connection.execute("select aggregation from billable_metrics where code = 'api_calls'").fetchone()


def process(events):
    while True:
        try:
            metric = fetch_metric()
            break
        except psycopg.Error as error:
            log("failed to fetch the billable metric:", error)
            if not FIXED:
                metric = None
                break
            back_off()
    if metric is None:
        writer.send("dead-letters", [{"id": id, "error": "fetch_billable_metric"} for id in events])
    else:
        writer.send("enriched", [{"id": id, "aggregation": metric[0]} for id in events])


writer = Writer()
with contextlib.closing(Reader({"group.id": "events-processor", **DISCOVERY})) as reader:
    while not stopping.is_set():
        batch = reader.poll(0.5)
        if events := ids(batch):
            process(events)
        reader.store(batch)
