"""Usage: batch.py URL ID. Sends three ids in binary format in one transaction, until it commits."""
import sys
from decimal import Decimal

import psycopg

url, first = sys.argv[1], int(sys.argv[2])
while True:
    try:
        with psycopg.connect(url) as connection:
            with connection.pipeline():
                connection.execute("insert into orders values (%b)", [first])
            with connection.cursor().copy("copy orders from stdin (format binary)") as copy:
                copy.set_types(["int8"])
                copy.write_row([first + 1])
            connection.execute("select %b", [Decimal(first + 2)])
        break
    except psycopg.Error as error:
        print(error.sqlstate)
