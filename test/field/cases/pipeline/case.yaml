title: A confluent-kafka pipeline that commits after the acknowledgement
include: [../../shared/python]
truth:
  inputs: topic:orders
  outputs: [topic:invoices]
variants:
  correct:
    verdict: passed
  commit-before-flush:
    core: true
    verdict: failed
    harm: [missing]
    cause: The offset is committed before the output is acknowledged.
    causeCodes: [exited-after-commit, committed-after-error]
    note: The commit races with the response, so a write that is rejected at once fails before it.
    edits:
      pipeline.py:
        "producer.flush()\n    shop.commit(consumer, orders)": "shop.commit(consumer, orders)\n    producer.flush()"
  delivery-timeout-after-many-retries:
    verdict: failed
    harm: [missing]
    cause: A send that has timed out is logged, and its input is committed.
    causeCodes: [committed-after-error]
    note: With a steady backoff, the producer makes so many attempts that the advice names only the timeout.
    edits:
      pipeline.py:
        "True}": 'True, "delivery.timeout.ms": 3000, "retry.backoff.max.ms": 100}'
        "shop.raise_error": "shop.log"
