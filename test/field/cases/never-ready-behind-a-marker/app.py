"""Serves the ids of a topic from memory, once it has caught up."""
import sys
import threading
import time

from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaException, TopicPartition

from common import CLIENT, FIXED, ids, records, stopping

rows, last, is_ready = [], {}, False


class Queries(BaseHTTPRequestHandler):
    def do_GET(self):
        status, body = (200, "".join(rows)) if is_ready else (503, "")
        self.send_response(status)
        self.end_headers()
        self.wfile.write(body.encode())

    def log_message(self, *_):
        pass


def has_caught_up(number):
    partition, message = TopicPartition("in", number), last.get(number)
    if message is not None and time.time() - message.timestamp()[1] / 1000 < 10:
        return True
    try:
        start, end = consumer.get_watermark_offsets(partition, timeout=5)
    except KafkaException:
        return False
    position = consumer.position([partition])[0].offset if FIXED else 0 if message is None else message.offset() + 1
    return max(start, position) >= end


threading.Thread(target=ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Queries).serve_forever, daemon=True).start()
consumer = Consumer({**CLIENT, "group.id": "unused", "enable.auto.commit": False, "isolation.level": "read_committed"})
partitions, listed = set(), 0
served, written = open("served.txt", "w"), 0  # For the truth only: what a query would return
while not stopping.is_set():
    if time.time() - listed > 10:
        try:
            added = set(consumer.list_topics("in", timeout=5).topics["in"].partitions) - partitions
            consumer.incremental_assign([TopicPartition("in", each, OFFSET_BEGINNING) for each in added])
            partitions |= added
            listed = time.time()
        except KafkaException as error:
            print(error, flush=True)
    for message in records(consumer.consume(10_000, 0.2)):
        if message.partition() not in last or message.offset() > last[message.partition()].offset():
            last[message.partition()] = message
            rows.extend(f"{id}\n" for id in ids([message]))
    is_ready = is_ready or bool(partitions) and all(map(has_caught_up, partitions))
    if is_ready:
        print(*rows[written:], sep="", end="", file=served, flush=True)
        written = len(rows)
