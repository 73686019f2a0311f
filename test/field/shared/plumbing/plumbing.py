"""Clients for re-enactments: a consumer that survives errors, and calls that have a deadline. It needs ../reenacted."""
import contextlib
import http.client
import json
import os
import socket
import threading
import urllib.request

import psycopg
from confluent_kafka import Consumer, KafkaException

from common import CLIENT, ids

DEADLINE_SECONDS = 30


def log(*words):
    print(*words, flush=True)


class Reader:
    """A group member that reads the topic "in", and commits only what has been passed to `store`.

    After an error it replaces its consumer, because librdkafka may not fetch again. The application sees a rebalance.
    """

    def __init__(self, config, on_assign=None, on_revoke=None):
        self.config = {**CLIENT, "enable.auto.offset.store": False, "session.timeout.ms": 10_000, **config}
        self.on_assign, self.on_revoke = on_assign, on_revoke
        self.assigned, self.batch = set(), []
        self._open()

    def _open(self):
        self.consumer = Consumer(self.config)
        self.consumer.subscribe(["in"], on_assign=self._assign, on_revoke=self._revoke)

    def _assign(self, consumer, partitions):
        self.assigned = {each.partition for each in partitions}
        if self.on_assign:
            self.on_assign(partitions)
        consumer.assign(partitions)

    def _revoke(self, *_):
        if self.on_revoke:
            self.on_revoke()
        self.assigned, self.batch = set(), []

    def reopen(self):
        """Joins the group again, and continues from the committed offsets."""
        self.close()
        self._revoke()
        self._open()

    def close(self):
        with contextlib.suppress(KafkaException):
            self.consumer.close()

    def poll(self, timeout, limit=500):
        """Returns up to `limit` records of the current assignment, and waits `timeout` seconds for the first."""
        self.batch = []
        while len(self.batch) < limit:
            try:
                message = self.consumer.poll(0 if self.batch else timeout)
                if message is None:
                    break
                if message.error():
                    raise KafkaException(message.error())
            except KafkaException as error:
                log("replacing the consumer:", error)
                self.reopen()
                break
            self.batch.append(message)
        return self.batch

    def seek(self, position):
        try:
            self.consumer.seek(position)
        except KafkaException as error:
            log("replacing the consumer:", error)
            self.reopen()

    def store(self, messages):
        """Includes the records in the next commit, unless their partition has been revoked."""
        for message in {each.partition(): each for each in messages}.values():
            with contextlib.suppress(KafkaException):
                self.consumer.store_offsets(message)


class Progress:
    """The uncommitted records of one assignment, which may finish in any order."""

    def __init__(self):
        self.partitions = {}

    def __len__(self):
        return sum(map(len, self.partitions.values()))

    def __contains__(self, message):
        return message.offset() in self.partitions.get(message.partition(), ())

    def start(self, message):
        self.partitions.setdefault(message.partition(), {})[message.offset()] = None

    def finish(self, message):
        if message in self:
            self.partitions[message.partition()][message.offset()] = message

    def take_committable(self):
        """Removes and returns the finished records that have no unfinished one before them."""
        taken = []
        for offsets in self.partitions.values():
            while offsets and offsets[first := next(iter(offsets))] is not None:
                taken.append(offsets.pop(first))
        return taken


def post(message):
    """Sends a record to the HTTP service, and returns whether it is done. An invalid record is skipped."""
    try:
        for id in ids([message]):
            body = json.dumps({"id": id}).encode()
            urllib.request.urlopen(os.environ["SERVICE_URL"], body, timeout=DEADLINE_SECONDS).read()
        return True
    except (OSError, http.client.HTTPException) as error:
        log("the request failed:", error)
        return False


@contextlib.contextmanager
def database():
    """A connection in autocommit mode. It is shut down at the deadline, so that no statement waits forever."""
    with psycopg.connect(os.environ["DATABASE_URL"], autocommit=True, connect_timeout=10) as connection:
        with socket.socket(fileno=os.dup(connection.fileno())) as duplicate:

            def shut_down():
                with contextlib.suppress(OSError):
                    duplicate.shutdown(socket.SHUT_RDWR)

            timer = threading.Timer(DEADLINE_SECONDS, shut_down)
            timer.daemon = True
            timer.start()
            try:
                yield connection
            finally:
                timer.cancel()
