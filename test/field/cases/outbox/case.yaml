title: A pipeline through an outbox table, which deletes a row after the acknowledgement
include: [../../shared/python]
needs: [postgres]
truth:
  inputs: topic:orders
  outputs: [topic:invoices]
variants:
  correct:
    verdict: passed
  delete-before-acknowledgement:
    verdict: failed
    harm: [missing]
    cause: The row is deleted while its record is only in the producer's buffer.
    causeCodes: [exited-after-commit]
    edits:
      outbox.py:
        "producer.flush()": "producer.poll(0)"
