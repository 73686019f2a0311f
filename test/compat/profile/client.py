"""client.py BOOTSTRAP_SERVERS TOPIC REPLICAS: writes to a new partition while its cluster fails.

REPLICAS is a comma-separated list of node ids, starting with the leader. Two producers write:

- One uses acks=all, sends one record at a time and never retries, so it sees every error.
- One uses acks=1 with librdkafka's defaults, so it waits for an unresponsive leader.

The dialog with the caller, one line each:

    stdout: writing      both producers get acks
    stdin:  failed       the fault is in force
    stdout: recovered    the acks=all producer gets acks again
    stdin:  healed       all nodes are running
    stdout: the observations, as JSON
"""

import itertools
import json
import sys
import threading
import time
from dataclasses import dataclass

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

INTERVAL_S = 0.05
STEADY_ACK_COUNT = 10

bootstrap_servers, topic = sys.argv[1:3]
replicas = [int(node) for node in sys.argv[3].split(",")]
common = {"bootstrap.servers": bootstrap_servers, "log_level": 0}


@dataclass
class Send:
    value: str
    sent_at: float
    ended_at: float
    error: str | None


class Writer(threading.Thread):
    """A producer that sends a record every INTERVAL_S and keeps the outcomes in `sends`."""

    def __init__(self, config, is_sequential):
        super().__init__(daemon=True)
        self.sends = []
        self._acks = config["acks"]
        self._producer = Producer({**common, "linger.ms": 0, **config})
        self._is_sequential = is_sequential
        self._stopping = threading.Event()
        self.start()

    def run(self):
        for index in itertools.count():
            if self._stopping.wait(INTERVAL_S):
                break
            self._send(f"acks={self._acks}/{index}")
            self._producer.poll(0)
            if self._is_sequential:
                self._producer.flush()
        self._producer.flush()

    def _send(self, value):
        sent_at = time.monotonic()

        def on_delivery(error, _message):
            self.sends.append(Send(value, sent_at, time.monotonic(), error and error.name()))

        self._producer.produce(topic, value, partition=0, on_delivery=on_delivery)

    def wait_for_acks(self):
        """Waits until several records in a row that were sent after this call are acknowledged."""
        since = time.monotonic()
        while True:
            last = self.sends[-STEADY_ACK_COUNT:]
            if sum(send.sent_at > since and not send.error for send in last) == STEADY_ACK_COUNT:
                return
            time.sleep(INTERVAL_S)

    def stop(self):
        self._stopping.set()
        self.join()

    def acknowledged(self):
        return [send for send in self.sends if not send.error]


def wait_for_full_isr():
    """Returns the leader once every broker reports a full ISR."""
    for server in bootstrap_servers.split(","):
        while True:
            try:
                admin = AdminClient({**common, "bootstrap.servers": server})
                partitions = admin.list_topics(timeout=5).topics[topic].partitions
                if len(partitions[0].isrs) == len(replicas):
                    break
            except (KafkaException, KeyError):
                pass  # The broker is starting, or does not know the topic yet.
            time.sleep(0.2)
    return partitions[0].leader


def read_values():
    consumer = Consumer({**common, "group.id": topic, "enable.partition.eof": True})
    consumer.assign([TopicPartition(topic, 0, 0)])
    values = set()
    while True:
        message = consumer.poll()
        if not message.error():
            values.add(message.value().decode())
        elif message.error().code() == KafkaError._PARTITION_EOF:
            return values


def errors_of(sends):
    """Returns, by error code, how often it occurred and for how long it kept the producer busy."""
    errors = {}
    for send in sends:
        if send.error:
            entry = errors.setdefault(send.error, {"count": 0, "durationMs": 0})
            entry["count"] += 1
            entry["durationMs"] += round((send.ended_at - send.sent_at + INTERVAL_S) * 1000)
    return errors


def main():
    admin = AdminClient(common)
    config = {"min.insync.replicas": "2"}
    new_topic = NewTopic(topic, 1, replica_assignment=[replicas], config=config)
    admin.create_topics([new_topic])[topic].result()
    leader = wait_for_full_isr()
    assert leader == replicas[0], f"The leader is {leader} instead of {replicas[0]}"

    timeouts = {"request.timeout.ms": 1000, "socket.timeout.ms": 2000, "message.timeout.ms": 3000}
    acks_all = Writer({"acks": "all", "retries": 0, **timeouts}, is_sequential=True)
    acks_one = Writer({"acks": "1"}, is_sequential=False)
    acks_all.wait_for_acks()
    acks_one.wait_for_acks()
    writing_at = time.monotonic()
    print("writing", flush=True)

    input()
    failed_at = time.monotonic()
    acks_all.wait_for_acks()
    print("recovered", flush=True)

    input()
    wait_for_full_isr()
    acks_one.stop()
    # An ack for a later record proves that the high watermark has passed all the others.
    acks_all.wait_for_acks()
    acks_all.stop()

    stored = read_values()
    lost_acks_one = [send for send in acks_one.acknowledged() if send.value not in stored]
    ack_times = [send.ended_at for send in acks_all.acknowledged()]
    gaps = [end - start for start, end in itertools.pairwise(ack_times) if end > writing_at]
    observations = {
        "errors": errors_of(send for send in acks_all.sends if send.ended_at > writing_at),
        "writeGapMs": round(max(gaps) * 1000),
        "lost": {
            "acksAll": sum(send.value not in stored for send in acks_all.acknowledged()),
            "acksOneBeforeFault": sum(send.sent_at < failed_at for send in lost_acks_one),
            "acksOneAfterFault": sum(send.sent_at >= failed_at for send in lost_acks_one),
        },
    }
    print(json.dumps(observations), flush=True)


main()
