title: A log shipper loses its buffered records at shutdown
reports:
  - https://github.com/fluent/fluent-bit/issues/5593
  - https://github.com/fluent/fluent-bit/issues/4939
truth:
  inputs: stdout:accepted (\S+)
  outputs: [topic:logs]
variants:
  buggy:
    core: true
    verdict: failed
    exploration: found
    harm: [missing]
    cause: At SIGTERM, the application exits while records linger in the producer.
    causeCodes: [exited-after-acceptance]
    note: If a later record of another partition is still sent at the last exit, Holdfast wrongly calls the cause unknown.
  fixed:
    core: true
    verdict: passed
    note: It flushes the producer before it exits.
