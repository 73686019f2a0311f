"""Puts each order in a buffer on disk, and commits. It posts the buffer's content to an HTTP service afterwards."""
import os
import sqlite3
from http.client import HTTPException
from urllib.request import urlopen

import shop

buffer = sqlite3.connect("buffer.db")
buffer.execute("create table if not exists buffer (body blob)")
consumer = shop.consumer_of({"enable.auto.commit": False})


def post(body):
    """Returns whether the service is done with the order."""
    try:
        urlopen(os.environ["SERVICE_URL"], body, timeout=5).close()
        return True
    except (OSError, HTTPException) as error:
        shop.log(error)
        return False


def deliver():
    for row, body in buffer.execute("select rowid, body from buffer order by rowid").fetchall():
        if not post(body):
            break
        buffer.execute("delete from buffer where rowid = ?", [row])
    buffer.commit()


for orders in shop.batches(consumer):
    buffer.executemany("insert into buffer values (?)", [[order.value()] for order in orders])
    buffer.commit()
    shop.commit(consumer, orders)
    deliver()
consumer.close()
