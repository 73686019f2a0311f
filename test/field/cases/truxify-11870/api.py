"""Usage: api.py PORT. Stores each posted order and its outbox row in one transaction."""
import sys

from plumbing import database
from service import serve_orders


def store(id):
    with database() as connection:
        connection.execute("with stored as (insert into orders values (%s) returning id) insert into outbox (order_id) select id from stored", [id])


serve_orders(sys.argv[1], store)
