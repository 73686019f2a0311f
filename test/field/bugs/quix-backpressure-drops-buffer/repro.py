"""Writes two topics to a sink that raises SinkBackpressureError once."""

import os
import sys
import tempfile
import uuid

from confluent_kafka import TopicPartition
from quixstreams import Application
from quixstreams.sinks import BatchingSink, SinkBackpressureError

BROKER = os.environ.get("BOOTSTRAP_SERVERS", "localhost:9092")
VALUES = ["a0", "a1", "a2", "b0", "b1", "b2"]
LATER_VALUES = ["a3", "b3"]


def run(concat, state_dir):
    """Runs until the last record of each topic is in the sink, and returns the values that are not."""
    name = f"orders-{uuid.uuid4()}"
    app = Application(
        BROKER,
        consumer_group=name,
        auto_offset_reset="earliest",
        commit_every=2,  # Stands for a commit_interval that ends while there is a backlog.
        state_dir=state_dir,
        loglevel="ERROR",
    )
    topics = {letter: app.topic(f"{name}-{letter}", value_deserializer="str") for letter in "ab"}
    written = set()

    def produce(values):
        with app.get_producer() as producer:
            for value in values:
                producer.produce(topics[value[0]].name, value=value)

    class Sink(BatchingSink):
        is_busy = True

        def write(self, batch):
            values = [item.value for item in batch]
            if self.is_busy:
                self.is_busy = False
                print(f"  The sink raises SinkBackpressureError for {values}")
                produce(LATER_VALUES)
                raise SinkBackpressureError(retry_after=1)
            written.update(values)
            if written.issuperset(LATER_VALUES):
                app.stop()

    produce(VALUES[:3])
    produce(VALUES[3:])
    sink = Sink()
    a, b = (app.dataframe(topic) for topic in topics.values())
    for dataframe in [a.concat(b)] if concat else [a, b]:
        dataframe.sink(sink)
    app.run(timeout=60)

    with app.get_consumer(auto_commit_enable=False) as consumer:
        committed = consumer.committed([TopicPartition(topic.name, 0) for topic in topics.values()], timeout=60)
    offsets = [partition.offset for partition in committed]
    print(f"  Written: {sorted(written)}. Committed offsets: {offsets}")
    assert offsets == [4, 4], "The application did not reach the end of both topics"
    return [value for value in VALUES if value not in written]


with tempfile.TemporaryDirectory() as directory:
    print("Control: each topic goes to the sink separately.")
    assert not run(concat=False, state_dir=directory), "The control failed"
    print("Test: the topics are combined with concat().")
    if lost := run(concat=True, state_dir=directory):
        print(f"BUG: records {lost} were committed, but never reached the sink")
        sys.exit(10)
print("OK: every record reached the sink")
