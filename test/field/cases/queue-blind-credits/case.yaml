title: An idempotent confluent-kafka queue worker that credits points in PostgreSQL
blind: true
needs: [postgres]
truth:
  inputs: topic:jobs
  outputs: ['exec:psql -Atc "select id from credits"']
variants:
  buggy:
    verdict: failed
    harm: [duplicated]
    cause: >-
      It looks for an earlier row only if the delivery count is above 1, as with RabbitMQ's redelivered flag.
      The broker does not persist an acquisition, so after a restart or a change of leader a job that was
      written but not yet acknowledged comes again with the count 1. A stalled worker also writes its first
      delivery after the lock has expired and another worker has done the job.
    causeCodes: [repeated-after-leader-change, repeated-after-lock-expiry]
  fixed:
    verdict: passed
    note: It always looks for an earlier row.
    edits:
      worker.py:
        "if is_retry and self.has(number):": "if self.has(number):"
