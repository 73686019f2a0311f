title: A user is committed to the database, and its event never reaches Kafka
reports:
  - https://github.com/pipeshub-ai/pipeshub-ai/issues/3421
  - https://github.com/pipeshub-ai/pipeshub-ai/pull/3445
truth:
  inputs: stdout:accepted (\S+)
  outputs: [topic:entity-events]
variants:
  buggy:
    verdict: failed
    exploration: found
    harm: [missing]
    cause: >-
      The publish fails after the database commit, as when the broker is down. The error is logged
      and the caller is told of success.
    causeCodes: [dropped-after-error, dropped-without-output]
    note: The twin keeps the order only within a key.
  fixed:
    verdict: passed
    note: The event is committed to an outbox, and a dispatcher publishes it with retries.
