"""Loads a topic into PostgreSQL with three threads, which keep their offsets there."""
import os
import threading

import psycopg
from confluent_kafka import OFFSET_BEGINNING, Consumer, TopicPartition

from common import CLIENT, FIXED, ids, records, stopping

WORKERS = 3


def work(number):
    consumer = Consumer({**CLIENT, "group.id": "unused", "enable.auto.commit": False})
    with psycopg.connect(os.environ["DATABASE_URL"], autocommit=True) as database:
        topic = consumer.list_topics("in", timeout=1).topics["in"]
        if topic.error:
            raise RuntimeError(topic.error)
        offsets = dict(database.execute("select part, next from offsets").fetchall())
        consumer.assign([TopicPartition("in", each, offsets.get(each, OFFSET_BEGINNING)) for each in topic.partitions if each % WORKERS == number])
        while not stopping.is_set():
            if batch := records(consumer.consume(10_000, 0.25)):
                with database.transaction():
                    database.execute("insert into done (id) select unnest(%s::bigint[])", [ids(batch)])
                    for row in {each.partition(): each.offset() + 1 for each in batch}.items():
                        database.execute("insert into offsets values (%s, %s) on conflict (part) do update set next = excluded.next", row)


def start(number):
    (worker := threading.Thread(target=work, args=[number])).start()
    return worker


workers = [start(number) for number in range(WORKERS)]
while not stopping.wait(1):
    if FIXED:
        workers = [worker if worker.is_alive() else start(number) for number, worker in enumerate(workers)]
