"""The librdkafka clients of the exactly-once tests.

    clients.py feed BOOTSTRAP
    clients.py read BOOTSTRAP read_committed|read_uncommitted
    clients.py process BOOTSTRAP TRANSACTION_TIMEOUT_MS

`feed` produces 0, 1, 2, ... to the topic "input", and prints how many numbers it has sent so far. When stdin closes,
it waits for their acknowledgements and exits.

`read` prints each value of the topic "output". When stdin closes, it reads on to the high watermarks and exits.

`process` is the counterpart of Processor.java, which describes it. librdkafka uses the classic transaction protocol.
"""
import itertools
import select
import sys
import time

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Producer, TopicPartition

PARTITIONS = 2
FEED_INTERVAL_SECONDS = 0.03
MAX_RECORDS_PER_TRANSACTION = 100
ABORT_EVERY = 10
CALL_TIMEOUT_SECONDS = 10

role, bootstrap, *arguments = sys.argv[1:]
COMMON = {
    "bootstrap.servers": bootstrap,
    "reconnect.backoff.ms": 50,
    "reconnect.backoff.max.ms": 500,
    "retry.backoff.ms": 20,
    "socket.timeout.ms": 3000,
    "socket.connection.setup.timeout.ms": 3000,
    "socket.nagle.disable": True,
    "topic.metadata.refresh.interval.ms": 1000,
    "log_level": 2,
}
CONSUMER = {**COMMON, "enable.auto.commit": False, "auto.offset.reset": "earliest"}


def report(*words):
    print(*words, flush=True)


def read_stdin():
    """Returns the next line, "" if stdin has closed, or None if there is no input yet."""
    return sys.stdin.readline() if select.select([sys.stdin], [], [], 0)[0] else None


def feed():
    def on_delivery(error, _message):
        if error is not None:
            sys.exit(f"Failed to produce an input: {error}")

    producer = Producer({**COMMON, "enable.idempotence": True, "message.timeout.ms": 0, "on_delivery": on_delivery})
    count = 0
    while read_stdin() is None:
        for partition in range(PARTITIONS):
            producer.produce("input", str(count), partition=partition)
            count += 1
        report(count)
        # Slow down on a busy machine, but keep sending to the other partition while one has no leader.
        producer.flush(0.5)
        time.sleep(FEED_INTERVAL_SECONDS)
    producer.flush()


def high_watermarks():
    # A read_committed consumer would get the last stable offsets, and so overlook a hanging transaction.
    consumer = Consumer({**CONSUMER, "group.id": "unused", "isolation.level": "read_uncommitted"})
    return [retry(lambda: consumer.get_watermark_offsets(TopicPartition("output", index), CALL_TIMEOUT_SECONDS))[1]
            for index in range(PARTITIONS)]


def read(isolation_level):
    consumer = Consumer(
        {**CONSUMER, "group.id": "unused", "isolation.level": isolation_level, "enable.partition.eof": True})
    consumer.assign([TopicPartition("output", index, OFFSET_BEGINNING) for index in range(PARTITIONS)])
    positions = [0] * PARTITIONS
    ends = None
    while ends is None or any(position < end for position, end in zip(positions, ends)):
        for message in consumer.consume(1000, 0.1):
            if message.error() is None:
                print(message.value().decode())
            elif message.error().code() == KafkaError._PARTITION_EOF:
                positions[message.partition()] = message.offset()
        sys.stdout.flush()
        if ends is None and read_stdin() == "":
            ends = high_watermarks()


def retry(action):
    while True:
        try:
            return action()
        except KafkaException as problem:
            report("error", problem.args[0].name())
            time.sleep(0.1)


class Processor:
    def __init__(self, transaction_timeout_ms):
        self.transaction_timeout_ms = transaction_timeout_ms
        self.abandoned_count = 0
        self.inputs = []
        self.group_metadata = None
        self.producer = retry(self.new_producer)
        self.consumer = Consumer(
            {**CONSUMER, "group.id": "processors", "partition.assignment.strategy": "range",
             "session.timeout.ms": 6000, "heartbeat.interval.ms": 500})
        self.consumer.subscribe(["input"], on_assign=self.on_assign, on_revoke=lambda *_: self.inputs.clear())

    def on_assign(self, consumer, _partitions):
        # Read this now. After a session timeout librdkafka reports no member id, and the group coordinator does not
        # fence a commit without one.
        self.group_metadata = consumer.consumer_group_metadata()

    def new_producer(self):
        # After all brokers were down, librdkafka 2.16 bootstraps again but keeps the discarded broker in its cache of
        # group coordinators. send_offsets_to_transaction() then sends no TxnOffsetCommit, and ignores its timeout,
        # until some connection opens or closes. It does the same with Apache Kafka 4.3.
        producer = Producer({**COMMON, "metadata.recovery.strategy": "none",
                             "transactional.id": f"librdkafka-{self.abandoned_count}",
                             "transaction.timeout.ms": self.transaction_timeout_ms, "linger.ms": 0})
        producer.init_transactions(CALL_TIMEOUT_SECONDS)
        # Otherwise the first send waits up to a second for the topic's metadata.
        producer.list_topics("output", CALL_TIMEOUT_SECONDS)
        return producer

    def run(self):
        for serial in itertools.count(1):
            self.poll()
            outcome = "abandoned" if read_stdin() else "aborted" if serial % ABORT_EVERY == 0 else "committed"
            try:
                self.transact(outcome)
                report(outcome)
                if outcome == "committed":
                    continue
            except KafkaException as problem:
                report("error", problem.args[0].name())
                if not (problem.args[0].txn_requires_abort() and self.try_abort()):
                    self.producer = None
            if outcome == "abandoned":
                self.abandoned_count += 1
                self.producer = None
            if self.producer is None:
                self.producer = retry(self.new_producer)
            retry(self.rewind)

    def poll(self):
        self.inputs.clear()
        while len(self.inputs) < MAX_RECORDS_PER_TRANSACTION:
            message = self.consumer.poll(0 if self.inputs else 1)
            if message is None and self.inputs:
                return
            if message is not None and message.error() is None:
                self.inputs.append(message)

    def transact(self, outcome):
        self.producer.begin_transaction()
        for message in self.inputs:
            number = int(message.value())
            self.producer.produce("output", f"{number} {outcome}", partition=number // 3 % PARTITIONS)
        offsets = {message.partition(): message.offset() + 1 for message in self.inputs}
        self.producer.send_offsets_to_transaction(
            [TopicPartition("input", *each) for each in offsets.items()], self.group_metadata, CALL_TIMEOUT_SECONDS)
        if outcome == "committed":
            self.producer.commit_transaction(CALL_TIMEOUT_SECONDS)
            return
        self.producer.flush(CALL_TIMEOUT_SECONDS)
        if outcome == "aborted":
            self.producer.abort_transaction(CALL_TIMEOUT_SECONDS)

    def try_abort(self):
        try:
            self.producer.abort_transaction(CALL_TIMEOUT_SECONDS)
            return True
        except KafkaException as problem:
            report("error", problem.args[0].name())
            return False

    def rewind(self):
        assignment = self.consumer.assignment()
        for partition in self.consumer.committed(assignment, CALL_TIMEOUT_SECONDS) if assignment else []:
            if partition.error is not None:
                raise KafkaException(partition.error)
            self.consumer.seek(TopicPartition("input", partition.partition, max(partition.offset, 0)))


{"feed": feed, "read": read, "process": lambda timeout_ms: Processor(timeout_ms).run()}[role](*arguments)
