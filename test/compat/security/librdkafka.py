"""Runs the commands of clients.ts with confluent-kafka."""
import json
import sys

from confluent_kafka import Consumer, KafkaException, Producer

NAME = "librdkafka"


class Driver:
    def probe(self, config):
        errors = []
        client = Producer({**json.loads(config), "error_cb": errors.append})
        while True:
            try:
                client.list_topics(timeout=0.2)
                return
            except KafkaException:
                client.poll(0)
            if errors:
                raise KafkaException(errors[0])

    def open(self, config):
        # Keep the default reconnect.backoff.max.ms. With 200, a consumer that is validating its position when the
        # leader is killed can retry that broker for over a minute without requesting metadata (docs/testing/client-traps.md).
        config = json.loads(config)
        self.values = []
        self.producer = Producer({**config, "enable.idempotence": True})
        self.consumer = Consumer({**config, "group.id": NAME, "auto.offset.reset": "earliest"})
        self.consumer.subscribe([NAME])

    def echo(self, value):
        errors = []
        self.producer.produce(NAME, value, on_delivery=lambda error, _: errors.append(error))
        self.producer.flush()
        if errors[0]:
            raise KafkaException(errors[0])
        while value not in self.values:
            message = self.consumer.poll()
            if message.error():
                raise KafkaException(message.error())
            self.values.append(message.value().decode())
        return ",".join(self.values)

    def close(self, _):
        self.consumer.close()
        del self.producer


driver = Driver()
for line in sys.stdin:
    command, argument = line.strip().split(" ", 1)
    try:
        print("ok", getattr(driver, command)(argument), flush=True)
    except KafkaException as error:
        print("error", " ".join(str(error).split()), flush=True)
