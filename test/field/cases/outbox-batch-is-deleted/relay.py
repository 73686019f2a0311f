"""Publishes up to 1000 events of an outbox table every two seconds, and deletes them."""
import json

import psycopg
from confluent_kafka import Producer

import database
from common import CLIENT, FIXED, stopping

BATCH_SIZE = 1000
producer = Producer({"bootstrap.servers": CLIENT["bootstrap.servers"], "acks": "all"})


def publish(ids):
    """Returns whether the batch counts as published."""
    errors = []
    for id in ids:
        producer.produce("orders", json.dumps({"id": id}), str(id), on_delivery=lambda error, _: errors.append(error))
    if not FIXED:
        producer.poll(0)
        return True
    while producer.flush(1) and not stopping.is_set():
        pass
    return errors == [None] * len(ids)


while not stopping.wait(2):
    try:
        while not stopping.is_set():
            ids = [id for (id,) in database.execute("select id from outbox order by id limit %s", [BATCH_SIZE])]
            if not ids or not publish(ids):
                break
            database.execute("delete from outbox where id = any(%s)", [ids])
    except (psycopg.Error, BufferError) as error:
        print("cannot relay the outbox:", error, flush=True)
producer.flush(10)
