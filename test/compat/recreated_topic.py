"""Usage: recreated_topic.py BOOTSTRAP TOPIC

Writes three records with an idempotent librdkafka producer that retries only once, prints "written", and waits
for a line on stdin, which says that the topic was recreated. Then writes the values 0 to 19, and prints the errors.
"""
import json
import sys

from confluent_kafka import Producer

bootstrap, topic = sys.argv[1:]
producer = Producer({
    "bootstrap.servers": bootstrap,
    "enable.idempotence": True,
    "retries": 1,
    # One record per batch, so that several batches are in flight.
    "batch.num.messages": 1,
    "linger.ms": 0,
})
errors = []


def write(values):
    for value in values:
        producer.produce(topic, str(value), on_delivery=lambda error, _: error and errors.append(error.name()))
    producer.flush()


write("abc")
print("written", flush=True)
sys.stdin.readline()
# With the deleted topic's metadata, the first attempt could fail for another reason.
producer.list_topics(topic)
write(range(20))
print(json.dumps(errors))
