"""Usage: api.py PORT. Stores each posted order with the statement in insert.sql, and then responds with 204."""
import json
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import psycopg

import database

INSERT = Path("insert.sql").read_text()


class Orders(BaseHTTPRequestHandler):
    def do_POST(self):
        try:
            order = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            database.execute(INSERT, [int(order["id"])])
            status = 204
        except (TypeError, ValueError, KeyError):
            status = 400
        except psycopg.Error as error:
            print("cannot store the order:", error, flush=True)
            status = 503
        self.send_response(status)
        self.end_headers()

    def log_request(self, *_):
        pass


ThreadingHTTPServer.request_queue_size = 512
ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Orders).serve_forever()
