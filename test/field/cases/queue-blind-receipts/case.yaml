title: A confluent-kafka queue worker that queues receipts in another topic
blind: true
truth:
  inputs: topic:jobs
  outputs: [topic:mails]
variants:
  buggy:
    verdict: failed
    harm: [missing]
    cause: >-
      It takes the return of flush() for success, and only logs a failed delivery report. If a partition of the
      output refuses a write or is unavailable for ten seconds, the receipt is dropped and its job is accepted.
    causeCodes: [committed-after-error]
  fixed:
    verdict: passed
    note: It sends the undelivered receipts again, and accepts only jobs whose receipt was delivered.
    edits:
      worker.py:
        "if not stopping.is_set():": "while waiting and not stopping.is_set():"
        "publish(waiting)": "waiting -= publish(waiting)"
        "waiting.clear()": "stopping.wait(1 if waiting else 0)"
