"""Usage: api.py PORT. Stores each posted order in its own transaction."""
import sys

from plumbing import database
from service import serve_orders


def store(id):
    with database() as connection, connection.transaction():
        connection.execute("insert into orders (id) values (%s)", [id])


serve_orders(sys.argv[1], store)
