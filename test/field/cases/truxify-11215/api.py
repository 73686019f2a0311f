"""Usage: api.py PORT. Stores each posted order, and an outbox row for its event."""
import sys

import psycopg

from common import FIXED
from plumbing import database, log
from service import serve_orders


def store_together(id):
    with database() as connection:
        connection.execute("with stored as (insert into orders values (%s) returning id) insert into outbox (order_id) select id from stored", [id])


def store_separately(id):
    with database() as connection:
        connection.execute("insert into orders values (%s)", [id])
    try:
        with database() as connection:
            connection.execute("insert into outbox (order_id) values (%s)", [id])
    except psycopg.Error as error:
        log("failed to write the outbox row:", error)


serve_orders(sys.argv[1], store_together if FIXED else store_separately)
