"""A Celery task that appends each order to a list in Redis."""
import os

from celery import Celery
from redis import Redis
from redis.backoff import ConstantBackoff
from redis.retry import Retry

brokers = os.environ["KAFKA_BOOTSTRAP_SERVERS"]
app = Celery(broker=f"confluentkafka://{brokers.split(',')[0]}")
app.conf.update(
    broker_transport_options={"kafka_common_config": {"bootstrap.servers": brokers}, "polling_interval": 0.05},
    task_acks_late=True,
    task_default_queue="orders",
    task_reject_on_worker_lost=True,
    worker_concurrency=2,
    worker_enable_remote_control=False,
)

# Celery acknowledges a task that has failed, so the client retries forever.
redis = Redis.from_url(os.environ["REDIS_URL"], retry=Retry(ConstantBackoff(0.5), -1))


@app.task(name="store")
def store(order_id):
    redis.rpush("orders", order_id)
