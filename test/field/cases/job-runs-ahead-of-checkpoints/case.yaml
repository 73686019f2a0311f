title: A streaming job commits offsets ahead of its checkpoints
reports: ["https://github.com/apache/beam/issues/21742"]
blind: true
include: [../../shared/reenacted]
needs: [http-service]
truth:
  inputs: topic:in
  outputs: [file:service.log]
  mayStartAtEnd: true
variants:
  buggy:
    verdict: failed
    harm: [missing]
    cause: >-
      The source commits automatically, and resets to the log end. A job that restarts without a checkpoint
      skips the records that were read but had not reached the sink.
    causeCodes: [exited-after-commit, reset-to-end]
    note: "Trigger: the job is stopped while the service is unreachable."
  fixed:
    verdict: passed
    note: >-
      Re-enacted with confluent-kafka. The report presumes that there is no checkpoint to restore, so checkpoints
      do not outlive the process. It gives no interval and no buffer size. The twin commits when a checkpoint is
      finalized, as the report advises, but resets to the earliest offset instead of failing, so that it can start.
