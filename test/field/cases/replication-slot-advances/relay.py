"""Publishes the inserts of a logical replication slot. Every ten seconds, it flushes and confirms its position."""
import json
import re
import sys
import time

import psycopg
from confluent_kafka import Producer

import database
from common import CLIENT, FIXED, stopping

FLUSH_INTERVAL_S = 10
FLUSH_TIMEOUT_S = 5
# The transactions after a position, in the order of their commits.
CHANGES = """select max(lsn)::text, string_agg(data, ' ') from pg_logical_slot_peek_changes('relay', null, null)
             group by xid::text having max(lsn) > %s::pg_lsn order by max(lsn)"""

producer = Producer({
    "bootstrap.servers": CLIENT["bootstrap.servers"],
    "acks": "all",
    "enable.idempotence": True,
    "request.timeout.ms": 15_000,
    "delivery.timeout.ms": 30_000,
    "retries": 3,
    "retry.backoff.ms": 500,
    "linger.ms": 50,
    "batch.size": 262_144,
})
failures = []
options = {"on_delivery": lambda error, _: error and failures.append(error)} if FIXED else {}
position = "0/0"


def confirm():
    if producer.flush(FLUSH_TIMEOUT_S) == 0 and not failures and position != "0/0":
        database.execute(
            "select pg_replication_slot_advance(slot_name, greatest(%s::pg_lsn, confirmed_flush_lsn)) from pg_replication_slots where slot_name = 'relay'",
            [position],
        )


next_flush = time.monotonic() + FLUSH_INTERVAL_S
while not stopping.wait(0.1):
    try:
        for position, changes in database.execute(CHANGES, [position]):
            for id in re.findall(r"public\.orders: INSERT: id\[bigint\]:(\d+)", changes):
                producer.produce("orders", json.dumps({"id": int(id)}), id, **options)
        if time.monotonic() >= next_flush:
            next_flush = time.monotonic() + FLUSH_INTERVAL_S
            confirm()
    except psycopg.Error as error:
        print("cannot use the replication slot:", error, flush=True)
        stopping.wait(1)
    producer.poll(0)
    if failures:
        sys.exit(f"delivery failed: {failures[0]}")
confirm()
