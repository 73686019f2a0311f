"""librdkafka clients that commit offsets until stdin closes.

    group_clients.py member BOOTSTRAP TOPIC NAME static|dynamic|restless STRATEGY
    group_clients.py outside BOOTSTRAP TOPIC

`member` consumes TOPIC in the group "workers", with one commit in flight at a time. A restless member keeps leaving
and rejoining. `outside` commits arbitrary offsets for the empty groups "outside.1", "outside.2", ..., a few seconds
each, and produces to TOPIC for the members. Output:

    try ID MONOTONIC_NS GROUP PARTITION:OFFSET,...      a commit is sent, with ID as its metadata
    ok ID MONOTONIC_NS                  it was acknowledged
    rejected ID MONOTONIC_NS ERROR      the broker rejected it
    lost ID MONOTONIC_NS ERROR          its outcome is unknown
    end GROUP                           no more commits follow for this group

When stdin closes, it finishes the current commit, prints "done" and exits.
"""
import select
import sys
import time

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition

PARTITIONS = 4
RESTLESS_SECONDS = 5
GROUP_SECONDS = 2
# These errors mean that the commit was definitely not stored.
REJECTIONS = {
    KafkaError.UNKNOWN_MEMBER_ID,
    KafkaError.ILLEGAL_GENERATION,
    KafkaError.REBALANCE_IN_PROGRESS,
    KafkaError.FENCED_INSTANCE_ID,
}
role, bootstrap, topic = sys.argv[1:4]
BASE = {
    "bootstrap.servers": bootstrap,
    "reconnect.backoff.ms": 20,
    "reconnect.backoff.max.ms": 100,
    # With so short a backoff, a consumer may not request metadata after a leader kill (docs/testing/client-traps.md).
    "topic.metadata.refresh.interval.ms": 1000,
    "retry.backoff.ms": 20,
    "socket.timeout.ms": 5000,
    "socket.nagle.disable": True,
    "log_level": 2,
}


def report(*words):
    print(*words, flush=True)


def is_over():
    return bool(select.select([sys.stdin], [], [], 0)[0]) and sys.stdin.read(1) == ""


def commit(consumer, group, identity, offsets):
    """Commits a partition -> offset map and prints the outcome."""
    places = [TopicPartition(topic, partition, offset, identity) for partition, offset in offsets.items()]
    report("try", identity, time.monotonic_ns(), group, ",".join("%d:%d" % each for each in offsets.items()))
    try:
        for place in consumer.commit(offsets=places, asynchronous=False):
            if place.error is not None:
                raise KafkaException(place.error)
        report("ok", identity, time.monotonic_ns())
    except KafkaException as problem:
        error = problem.args[0]
        report("rejected" if error.code() in REJECTIONS else "lost", identity, time.monotonic_ns(), error.name())


def consumer_of(group, **settings):
    return Consumer({
        **BASE,
        "group.id": group,
        "enable.auto.commit": False,
        "auto.offset.reset": "earliest",
        # Longer than a broker restart. If a kill loses a LeaveGroup, the others wait this long.
        "session.timeout.ms": 3000,
        "heartbeat.interval.ms": 100,
        **settings,
    })


def member(name, kind, strategy):
    static = {"group.instance.id": name} if kind == "static" else {}
    serial = 0
    stopped = False
    while not stopped:
        consumer = consumer_of("workers", **{"partition.assignment.strategy": strategy}, **static)
        consumer.subscribe([topic])
        ends = time.monotonic() + (RESTLESS_SECONDS if kind == "restless" else 1e9)
        while time.monotonic() < ends and not stopped:
            offsets = {}
            for message in consumer.consume(20, 0.02):
                if message.error() is None:
                    offsets[message.partition()] = message.offset() + 1
            if offsets:
                serial += 1
                commit(consumer, "workers", "%s-%d" % (name, serial), offsets)
            stopped = is_over()
        consumer.close()


def outside():
    producer = Producer({**BASE, "linger.ms": 2, "message.timeout.ms": 0})
    serial, number, stopped = 0, 0, False
    while not stopped:
        number += 1
        group = "outside.%d" % number
        consumer = consumer_of(group)
        ends = time.monotonic() + GROUP_SECONDS
        while time.monotonic() < ends and not stopped:
            serial += 1
            offsets = {partition: (serial * 7919 + partition) % 1000 for partition in range(PARTITIONS)}
            commit(consumer, group, "outside-%d" % serial, offsets)
            producer.produce(topic, b"x", partition=serial % PARTITIONS)
            producer.poll(0)
            stopped = is_over()
        consumer.close()
        report("end", group)
    producer.flush(60)


member(*sys.argv[4:7]) if role == "member" else outside()
report("done")
