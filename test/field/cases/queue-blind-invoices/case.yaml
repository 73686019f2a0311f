title: A confluent-kafka queue worker that opens invoices in PostgreSQL
blind: true
needs: [postgres]
truth:
  inputs: topic:jobs
  outputs: ['exec:psql -Atc "select id from invoices"']
variants:
  buggy:
    verdict: failed
    harm: [missing]
    cause: >-
      A job whose write fails is released, like a RabbitMQ nack with requeue, and comes back a second
      later. A database outage of several seconds uses up its five deliveries, and the broker archives it.
    causeCodes: [exhausted-after-error]
  fixed:
    verdict: passed
    note: It keeps the job and retries the write, so an outage costs at most one delivery for each lock that expires.
    edits:
      worker.py:
        "if not invoices.open(number):\n": "while not invoices.open(number):\n        if not stopping.wait(1):\n            continue\n"
