title: A Celery worker that writes to Redis
needs: [redis]
truth:
  inputs: topic:orders
  outputs: ['exec:redis-cli -u "$REDIS_URL" lrange orders 0 -1']
variants:
  safe:
    verdict: passed
    files:
      config.json: safe.json
  lossy:
    verdict: failed
    harm: [missing]
    cause: Celery acknowledges a task before it runs.
    causeCodes: [exited-after-commit]
    files:
      config.json: lossy.json
