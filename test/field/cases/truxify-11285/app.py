"""An HTTP service that stores each order with an outbox row, and a relay that passes the rows to an event bus."""
import json
import os
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import psycopg
from confluent_kafka import KafkaException, Producer

from common import CLIENT, FIXED, stopping
from plumbing import database, log

RELAY_INTERVAL_SECONDS = 5
BATCH_SIZE = 50


class Orders(BaseHTTPRequestHandler):
    def do_POST(self):
        try:
            id = int(json.loads(self.rfile.read(int(self.headers["Content-Length"])))["id"])
            with database() as connection:
                connection.execute("with stored as (insert into orders values (%s) returning id) insert into outbox (order_id) select id from stored", [id])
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


def emit(events):
    """Notifies the listeners in this process, and returns the ids of the events."""
    log(len(events), "order events")
    return [row for row, _ in events]


def publish(events):
    """Notifies the listeners and the Kafka adapter, and returns the ids of the acknowledged events."""
    emit(events)
    acknowledged = []
    for row, order in events:
        producer.produce("orders", json.dumps({"id": order}), str(order), on_delivery=lambda error, _, row=row: error or acknowledged.append(row))
    while producer.flush(1) and not stopping.is_set():
        pass
    return acknowledged


def relay():
    """Relays one batch, and returns whether more rows may be waiting."""
    with database() as connection:
        events = connection.execute("select id, order_id from outbox where not published order by id limit %s", [BATCH_SIZE]).fetchall()
    if not events:
        return False
    published = publish(events) if FIXED else emit(events)
    with database() as connection:
        connection.execute("update outbox set published = true where id = any(%s)", [published])
    return len(published) == BATCH_SIZE


producer = Producer({"bootstrap.servers": CLIENT["bootstrap.servers"], "acks": "all"})
try:
    producer.list_topics("orders", timeout=5)
except KafkaException as error:
    log("the Kafka adapter is not connected yet:", error)
ThreadingHTTPServer.request_queue_size = 128
server = ThreadingHTTPServer(("127.0.0.1", int(os.environ["HTTP_PORT"])), Orders)
threading.Thread(target=server.serve_forever, daemon=True).start()
while not stopping.wait(RELAY_INTERVAL_SECONDS):
    try:
        while relay() and not stopping.is_set():
            pass
    except (psycopg.Error, KafkaException, BufferError) as error:
        log("the relay failed:", error)
