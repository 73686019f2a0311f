"""Copies a topic with recovery enabled: first while the sink's broker is unreachable, then again."""

import os
import socket
import sys
import tempfile
import uuid
from pathlib import Path

import bytewax.operators as op
from bytewax.connectors.kafka import KafkaSink, KafkaSinkMessage, KafkaSource
from bytewax.dataflow import Dataflow
from bytewax.recovery import RecoveryConfig, init_db_dir
from bytewax.testing import run_main
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

BROKER = os.environ.get("BOOTSTRAP_SERVERS", "localhost:9092")
KAFKA = {"bootstrap.servers": BROKER}
RECORDS = 5
# The default timeout is five minutes. The log would only repeat that the connection was refused.
SINK_CONFIG = {"message.timeout.ms": "10000", "log_level": "0"}


def count(topic):
    consumer = Consumer({**KAFKA, "group.id": topic})
    _, end = consumer.get_watermark_offsets(TopicPartition(topic, 0), timeout=60)
    consumer.close()
    return end


def copy(sink_brokers):
    """Executes the dataflow once for each address, and returns the number of output records."""
    source, output = f"orders-{uuid.uuid4()}", f"copies-{uuid.uuid4()}"
    admin = AdminClient(KAFKA)
    for created in admin.create_topics([NewTopic(source, 1, 1), NewTopic(output, 1, 1)]).values():
        created.result()
    producer = Producer(KAFKA)
    for value in range(RECORDS):
        producer.produce(source, b"%d" % value)
    producer.flush(60)
    assert count(source) == RECORDS, "The input was not written"

    with tempfile.TemporaryDirectory() as directory:
        init_db_dir(Path(directory), 1)
        for execution, sink_broker in enumerate(sink_brokers, 1):
            flow = Dataflow("copy")
            records = op.input("read", flow, KafkaSource([BROKER], [source], tail=False))
            copies = op.map("convert", records, lambda record: KafkaSinkMessage(record.key, record.value))
            op.output("write", copies, KafkaSink([sink_broker], output, SINK_CONFIG))
            try:
                run_main(flow, recovery_config=RecoveryConfig(Path(directory)))
                print(f"  Execution {execution} succeeded. The output has {count(output)} of {RECORDS} records.")
            except RuntimeError as error:
                if sink_broker == BROKER:
                    raise
                print(f"  Execution {execution} raised {error!r}")
    return count(output)


print("Control: the sink reaches its broker in both executions.")
assert copy([BROKER, BROKER]) == RECORDS, "The control failed"
print("Test: the sink reaches its broker only in the second execution.")
with socket.socket() as unreachable:
    unreachable.bind(("127.0.0.1", 0))  # It does not listen, so connections are refused.
    copied = copy([f"127.0.0.1:{unreachable.getsockname()[1]}", BROKER])
if copied < RECORDS:
    print(f"BUG: the dataflow resumed after {RECORDS - copied} records that it had never delivered")
    sys.exit(10)
print("OK: every record was delivered")
