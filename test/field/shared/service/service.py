"""A producer, a database call and an HTTP endpoint for re-enactments. It needs ../reenacted and ../plumbing."""
import json
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import psycopg
from confluent_kafka import Producer

from common import CLIENT, stopping
from plumbing import database, log

SHUTDOWN_SECONDS = 5
PRODUCER = {"bootstrap.servers": CLIENT["bootstrap.servers"], "acks": "all", "message.timeout.ms": 30_000}
# A consumer with this config finds a new partition within five seconds.
DISCOVERY = {"topic.metadata.refresh.interval.ms": 5000}


def back_off(seconds=0.5):
    """Waits before a retry. Raises SystemExit after SIGTERM, so that the unfinished work is not committed."""
    if stopping.wait(seconds):
        sys.exit()


def execute(statement, parameters=None):
    """Runs one statement until it succeeds, and returns its rows. The statement must be safe to repeat."""
    while True:
        try:
            with database() as connection:
                cursor = connection.execute(statement, parameters)
                return cursor.fetchall() if cursor.description else []
        except psycopg.Error as error:
            log("retrying a statement:", error)
            back_off()


class Writer:
    """A producer that sends each record again until the broker has acknowledged it."""

    def __init__(self):
        self.producer = Producer(PRODUCER)
        self.failed, self.retry_at = [], 0

    def start(self, topic, values):
        """Queues one JSON record for each value, without waiting for acknowledgements."""
        for value in values:

            def on_delivery(error, _, value=value):
                if error:
                    log("retrying a record:", error)
                    self.failed.append((topic, value))

            while len(self.producer) >= 10_000:
                self.producer.poll(0.1)
            self.producer.produce(topic, json.dumps(value), str(value["id"]), on_delivery=on_delivery)

    def poll(self, timeout=0):
        """Handles delivery reports, and queues the failed records again, at most twice a second."""
        self.producer.flush(timeout)
        if self.failed and time.monotonic() >= self.retry_at:
            failed, self.failed, self.retry_at = self.failed, [], time.monotonic() + 0.5
            for topic, value in failed:
                self.start(topic, [value])

    def flush(self):
        """Returns when all records are acknowledged. Raises SystemExit if some still are not, five seconds after SIGTERM."""
        deadline = time.monotonic() + SHUTDOWN_SECONDS
        while len(self.producer) or self.failed:
            if not stopping.is_set():
                deadline = time.monotonic() + SHUTDOWN_SECONDS
            elif time.monotonic() > deadline:
                sys.exit("records are still unacknowledged at shutdown")
            if self.failed:
                time.sleep(0.1)
            self.poll(0.1)

    def send(self, topic, values):
        self.start(topic, values)
        self.flush()


def serve_orders(port, store):
    """Calls `store` with the id of each posted order, in a thread per request. Responds with 503 if it raises psycopg.Error."""

    class Orders(BaseHTTPRequestHandler):
        def do_POST(self):
            try:
                store(int(json.loads(self.rfile.read(int(self.headers["Content-Length"])))["id"]))
                status = 201
            except (TypeError, ValueError, KeyError):
                status = 400
            except psycopg.Error as error:
                log("failed to store an order:", error)
                status = 503
            self.send_response(status)
            self.send_header("Content-Length", "0")
            self.end_headers()

        def log_message(self, *_):
            pass

    class Server(ThreadingHTTPServer):
        request_queue_size = 128
        daemon_threads = False  # The process finishes its requests before it exits.

    server = Server(("127.0.0.1", int(port)), Orders)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    stopping.wait()
    server.shutdown()
    server.server_close()
