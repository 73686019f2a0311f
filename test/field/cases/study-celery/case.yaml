title: Celery with the config that its documents call safe
needs: [redis]
truth:
  inputs: topic:orders
  outputs: ['exec:redis-cli -u "$REDIS_URL" lrange orders 0 -1']
variants:
  release:
    verdict: failed
    harm: [missing]
    cause: The commit of a finished task passes a task that is still running.
    causeCodes: [exited-after-commit]
