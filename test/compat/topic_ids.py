"""Usage: topic_ids.py BOOTSTRAP TOPIC...

Prints the topic ids by name, as JSON.
"""
import json
import sys

from confluent_kafka import TopicCollection
from confluent_kafka.admin import AdminClient

admin = AdminClient({"bootstrap.servers": sys.argv[1]})
found = admin.describe_topics(TopicCollection(sys.argv[2:]))
# Kafka prints ids in URL-safe base64, and librdkafka in standard base64.
print(json.dumps({name: str(future.result().topic_id).translate(str.maketrans("+/", "-_")) for name, future in found.items()}))
