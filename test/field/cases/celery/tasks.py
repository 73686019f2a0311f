"""A Celery task that appends each order to a list in Redis. config.json holds Celery's settings."""
import json
import os

from celery import Celery
from redis import Redis
from redis.backoff import ConstantBackoff
from redis.retry import Retry

brokers = os.environ["KAFKA_BOOTSTRAP_SERVERS"]
app = Celery(broker=f"confluentkafka://{brokers.split(',')[0]}")
app.conf.update(
    broker_transport_options={"kafka_common_config": {"bootstrap.servers": brokers}},
    task_default_queue="orders",
    worker_enable_remote_control=False,
)
with open("config.json") as file:
    app.conf.update(json.load(file))

# The client retries forever. Celery's retries would wait in the worker's memory, and its Kafka transport commits past them.
redis = Redis.from_url(os.environ["REDIS_URL"], retry=Retry(ConstantBackoff(0.5), -1))


@app.task(name="store")
def store(order_id):
    redis.rpush("orders", order_id)
