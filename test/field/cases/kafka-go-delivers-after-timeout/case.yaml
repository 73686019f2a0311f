title: kafka-go still delivers a record after the caller's timeout, so a retry duplicates it
component: kafka-go 0.4.50
reports: ["https://github.com/segmentio/kafka-go/issues/1427"]
truth:
  inputs: stdout:accepted (\S+)
  outputs: [topic:events]
variants:
  buggy:
    verdict: failed
    exploration: found
    harm: [duplicated]
    cause: The leader does not respond for longer than the caller's timeout. The caller retries, and the first write is still delivered.
    causeCodes: [repeated-after-error]
    note: The twin fails too, so only the cause shows whether a run has found this bug.
  fixed:
    verdict: failed
    harm: [duplicated]
    cause: A lost response causes a duplicate, because kafka-go has no idempotent producer.
    causeCodes: [repeated-by-producer]
    note: It waits for the result of each write. That fixes the reported bug, but is not exactly-once.
