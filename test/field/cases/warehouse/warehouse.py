"""Inserts a row for each order, and exits at a database error."""
import json
import os

import psycopg
from psycopg_pool import ConnectionPool

import shop

pool = ConnectionPool(os.environ["DATABASE_URL"], min_size=1, open=True)
consumer = shop.consumer_of({"enable.auto.commit": False})


def store(orders):
    with pool.connection() as database:
        for order in orders:
            database.execute("insert into orders (id) values (%s)", [json.loads(order.value())["id"]])


try:
    for orders in filter(None, shop.batches(consumer)):
        store(orders)
        shop.commit(consumer, orders)
except psycopg.Error as error:
    raise SystemExit(error)
finally:
    consumer.close()
    pool.close()
