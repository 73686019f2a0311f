"""Partition 0 moves from instance b to instance a, while b has output for it in an open transaction."""
import json
import multiprocessing
import os
import signal
import sys
import time
import uuid

from confluent_kafka import Consumer, ConsumerGroupState, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic
from quixstreams import Application

BROKER = os.environ["BOOTSTRAP_SERVERS"]
CONFIG = {"bootstrap.servers": BROKER}


def instance(name, group, commit_every, has_processed):
    app = Application(
        broker_address=BROKER,
        consumer_group=group,
        auto_offset_reset="earliest",
        processing_guarantee="exactly-once",
        commit_interval=120,
        commit_every=commit_every,
        # The range assignor sorts by client.id, so a gets partition 0 and b gets partition 1.
        consumer_extra_config={"client.id": name, "session.timeout.ms": 10_000},
        producer_extra_config={"transaction.timeout.ms": 180_000},
        on_message_processed=lambda *_: has_processed.set(),
        loglevel="WARNING",
    )
    orders = app.dataframe(app.topic(f"{group}-in"))
    orders.apply(lambda order: f"order {order} by {name}").to_topic(app.topic(f"{group}-out"))
    app.run(count=2)


def until(condition):
    deadline = time.monotonic() + 90
    while not (result := condition()):
        assert time.monotonic() < deadline, "Timed out"
        time.sleep(0.2)
    return result


def run(pause):
    """Returns the number of committed outputs for order 1."""
    group = f"billing-{uuid.uuid4()}"
    admin, producer = AdminClient(CONFIG), Producer(CONFIG)
    for created in admin.create_topics([NewTopic(f"{group}-in", 2), NewTopic(f"{group}-out", 1)]).values():
        created.result()

    def both_are_members():
        description = admin.describe_consumer_groups([group])[group].result()
        return description.state == ConsumerGroupState.STABLE and len(description.members) == 2

    def start(name, commit_every):
        has_processed = multiprocessing.Event()
        process = multiprocessing.Process(target=instance, args=(name, group, commit_every, has_processed), daemon=True)
        process.start()
        return process, has_processed

    def send(order, partition):
        producer.produce(f"{group}-in", order, partition=partition)
        producer.flush()

    send("1", partition=0)
    b, b_has_processed = start("b", commit_every=2)
    until(b_has_processed.is_set)
    if pause:
        os.kill(b.pid, signal.SIGSTOP)
    try:
        a, a_has_processed = start("a", commit_every=1)
        if pause:
            until(a_has_processed.is_set)  # b's session has expired.
    finally:
        os.kill(b.pid, signal.SIGCONT)
    until(both_are_members)
    send("2", partition=1)  # b commits and stops after this order.

    consumer = Consumer({**CONFIG, "group.id": "reader", "isolation.level": "read_committed"})
    consumer.assign([TopicPartition(f"{group}-out", 0, 0)])
    output = []
    while "order 2 by b" not in output:
        output.append(json.loads(until(lambda: consumer.poll(0)).value()))
    consumer.close()
    a.kill()
    b.kill()
    print(f"b {'is paused until its session expires' if pause else 'stays in the group'}. Committed output: {output}")
    return sum(value.startswith("order 1") for value in output)


if __name__ == "__main__":
    multiprocessing.set_start_method("spawn")
    assert run(pause=False) == 1, "The control failed"
    if (count := run(pause=True)) != 1:
        print(f"BUG: order 1 has {count} committed outputs")
        sys.exit(10)
    print("OK: order 1 has one committed output")
