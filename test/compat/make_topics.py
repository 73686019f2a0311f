"""Usage: make_topics.py BOOTSTRAP TOPIC...

Creates the same topics as fill.py, but leaves them empty.
"""
import sys

from confluent_kafka.admin import AdminClient

from fill import make_topics, TOPICS

make_topics(AdminClient({"bootstrap.servers": sys.argv[1]}), {name: TOPICS[name] for name in sys.argv[2:]})
