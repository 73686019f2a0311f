"""Stores an invoice for each order in an outbox table, and commits. A second step publishes the table's rows."""
import os

import psycopg

import shop

database = psycopg.connect(os.environ["DATABASE_URL"], autocommit=True)
consumer = shop.consumer_of({"enable.auto.commit": False})
producer = shop.producer_of({"enable.idempotence": True})


def store(orders):
    with database.transaction():
        for order in orders:
            database.execute("insert into outbox (invoice) values (%s)", [order.value().decode()])


def publish():
    rows = database.execute("select id, invoice from outbox order by id").fetchall()
    if not rows:
        return
    for _, invoice in rows:
        producer.produce("invoices", invoice, on_delivery=shop.raise_error)
    producer.flush()
    database.execute("delete from outbox where id = any(%s)", [[id for id, _ in rows]])


for orders in shop.batches(consumer):
    if orders:
        store(orders)
        shop.commit(consumer, orders)
    publish()
consumer.close()
