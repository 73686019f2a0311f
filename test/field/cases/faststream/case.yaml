title: A FastStream subscriber that writes to PostgreSQL
include: [../../../../examples/faststream]
needs: [postgres]
truth:
  inputs: topic:orders
  outputs: ['exec:psql -Atc "select id from orders"']
variants:
  safe:
    verdict: passed
    files:
      subscriber.json: safe.json
  lossy:
    verdict: failed
    harm: [missing]
    cause: The default policy is aiokafka's auto-commit, which also commits the record in the handler.
    causeCodes: [exited-after-commit]
    files:
      subscriber.json: lossy.json
