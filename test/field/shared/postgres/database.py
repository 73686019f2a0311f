"""One connection to PostgreSQL, which is opened again after an error."""
import os
import threading

import psycopg

_lock = threading.Lock()
_connection = None


def execute(statement, parameters=None):
    """Runs one statement in its own transaction, and returns its rows. Raises psycopg.Error."""
    global _connection
    with _lock:
        if _connection is None:
            _connection = psycopg.connect(os.environ["DATABASE_URL"], autocommit=True, connect_timeout=10)
        try:
            cursor = _connection.execute(statement, parameters)
            return cursor.fetchall() if cursor.description else []
        except psycopg.Error:
            _connection.close()
            _connection = None
            raise
