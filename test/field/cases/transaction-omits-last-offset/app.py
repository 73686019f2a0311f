"""Copies a topic exactly once. One stage handles the events of its mailbox, and commits a transaction every 100 ms."""
import gc
import queue
import threading
from functools import partial

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

from common import CLIENT, FIXED, stopping

COMMIT_INTERVAL_S = 0.1
DRAIN_INTERVAL_S = 0.01
PARALLELISM = 100
TIMEOUT_S = 30


class Stage:
    """A transactional flow. After an error or a revocation, a new flow replaces it and so aborts its transaction."""

    def __init__(self):
        # With the default strategy, send_offsets_to_transaction() can hang after an outage (librdkafka#5511).
        self.producer = Producer({"bootstrap.servers": CLIENT["bootstrap.servers"], "transactional.id": "copier", "metadata.recovery.strategy": "none"})
        self.consumer = Consumer({**CLIENT, "group.id": "copier", "enable.auto.commit": False, "session.timeout.ms": 10_000})
        self.mailbox = queue.SimpleQueue()
        self.offsets = {}
        # Only the stage writes `sent`, and only the producer's thread writes `confirmed`.
        self.sent = self.confirmed = 0
        self.has_demand = self.is_running = True
        self.failure = None

    def run(self):
        reporter = threading.Thread(target=self.report_deliveries)
        try:
            self.producer.init_transactions(TIMEOUT_S)
            self.producer.begin_transaction()
            reporter.start()
            self.consumer.subscribe(["in"], on_revoke=lambda *_: self.fail("the partitions were revoked"))
            self.schedule_commit(COMMIT_INTERVAL_S)
            while self.is_running:
                try:
                    self.mailbox.get(timeout=0.01)()
                except queue.Empty:
                    pass
                self.pull()
        except KafkaException as error:
            self.fail(error)
        finally:
            self.is_running = False
            if reporter.is_alive():
                reporter.join()
            if self.failure:
                print("restarting the flow:", self.failure, flush=True)
            self.producer.purge(blocking=False)
            self.consumer.close()

    def fail(self, reason):
        self.failure, self.is_running = reason, False

    def report_deliveries(self):
        try:
            while self.is_running:
                self.producer.poll(0.1)
        except Exception as error:
            self.fail(error)

    def pull(self):
        capacity = PARALLELISM - (self.sent - self.confirmed)
        if not self.has_demand or capacity <= 0:
            return
        for record in self.consumer.consume(capacity, 0):
            if record.error():
                self.fail(record.error())
            if not self.is_running:
                return
            self.sent += 1
            self.producer.produce("out", record.value(), record.key(), on_delivery=partial(self.on_delivery, record))
            if FIXED:
                self.add_offset(record)

    def on_delivery(self, record, error, _output):
        if error:
            return self.fail(error)
        if not FIXED:
            self.mailbox.put(partial(self.add_offset, record))
        self.confirmed += 1

    def add_offset(self, record):
        self.offsets[record.partition()] = max(record.offset() + 1, self.offsets.get(record.partition(), 0))

    def schedule_commit(self, delay_s):
        threading.Timer(delay_s, self.mailbox.put, [self.maybe_commit]).start()

    def maybe_commit(self):
        if self.sent > self.confirmed:
            self.has_demand = False
            return self.schedule_commit(DRAIN_INTERVAL_S)
        if self.offsets:
            offsets = [TopicPartition("in", *each) for each in self.offsets.items()]
            self.producer.send_offsets_to_transaction(offsets, self.consumer.consumer_group_metadata(), TIMEOUT_S)
            self.producer.commit_transaction(TIMEOUT_S)
            self.offsets = {}
            self.producer.begin_transaction()
        if stopping.is_set():
            self.has_demand = self.is_running = False
        else:
            self.has_demand = True
            self.schedule_commit(COMMIT_INTERVAL_S)


while not stopping.is_set():
    Stage().run()
    gc.collect()  # Destroys the producer of the old flow.
    stopping.wait(0.5)
