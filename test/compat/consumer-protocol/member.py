"""Usage: member.py BOOTSTRAP GROUP PROTOCOL [OUTPUT_TOPIC]

The group member of members.ts, with confluent-kafka.
"""

import select
import sys

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

bootstrap, group, protocol, output = (*sys.argv[1:], None)[:4]
COMMON = {"bootstrap.servers": bootstrap, "reconnect.backoff.max.ms": 500}


def copy(message):
    """Copies a record in a transaction. If the group rejects its offset, aborts, rewinds and returns False."""
    producer.begin_transaction()
    producer.produce(output, message.value())
    try:
        offsets = [TopicPartition(group, message.partition(), message.offset() + 1)]
        retry(producer.send_offsets_to_transaction, offsets, consumer.consumer_group_metadata())
        retry(producer.commit_transaction)
        return True
    except KafkaException as exception:
        if not exception.args[0].txn_requires_abort():
            raise
        retry(producer.abort_transaction)
        consumer.seek(TopicPartition(group, message.partition(), message.offset()))
        return False


def retry(call, *args):
    while True:
        try:
            return call(*args)
        except KafkaException as exception:
            if not exception.args[0].retriable():
                raise


if output:
    producer = Producer({**COMMON, "transactional.id": f"{group}-librdkafka"})
    retry(producer.init_transactions)

classic = {"partition.assignment.strategy": protocol, "heartbeat.interval.ms": 200}
consumer = Consumer({**COMMON, "group.id": group, "enable.auto.commit": not output, "auto.offset.reset": "earliest",
                     **({"group.protocol": "consumer"} if protocol == "consumer" else classic)})
# With a callback, partitions are revoked only inside poll(), and so never during a transaction.
consumer.subscribe([group], on_revoke=lambda *_: None)
while not select.select([sys.stdin], [], [], 0)[0]:
    message = consumer.poll(0.1)
    if message is None:
        continue
    if message.error():
        print(message.error(), file=sys.stderr)
    elif not output or copy(message):
        print(message.value().decode(), flush=True)
consumer.close()
