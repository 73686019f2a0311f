title: A queue worker with confluent-kafka's share consumer, which posts each job to an HTTP service
needs: [http-service]
truth:
  inputs: topic:jobs
  outputs: [file:service.log]
  mayStartAtEnd: true
variants:
  correct:
    verdict: passed
  correct-two:
    verdict: passed
    description:
      instances: 2
  dead-letters:
    verdict: passed
    note: It releases like `releases`, but a record at the delivery count limit is copied to a dead-letter topic.
    edits:
      worker.py:
        "stopping.wait(RETRY_SECONDS)": "return AcknowledgeType.RELEASE"
    outputs: [file:service.log, topic:dlq.jobs]
    description:
      topic:
        jobs: { partitions: 3 }
        dlq.jobs: { partitions: 1, config: { errors.deadletterqueue.group.enable: true } }
      group:
        workers:
          config:
            share.auto.offset.reset: earliest
            share.isolation.level: read_committed
            share.record.lock.duration.ms: 15000
            errors.deadletterqueue.topic.name: dlq.jobs
            errors.deadletterqueue.copy.record.enable: true
      or-expect: [topic:dlq.jobs]
  releases:
    verdict: failed
    harm: [missing]
    cause: While the service is down, the worker releases a record at once, until it reaches the delivery count limit.
    causeCodes: [exhausted-after-error]
    edits:
      worker.py:
        "stopping.wait(RETRY_SECONDS)": "return AcknowledgeType.RELEASE"
  implicit-logs-error:
    verdict: failed
    harm: [missing]
    cause: A failed request is only logged, and implicit acknowledgement accepts its record.
    causeCodes: [committed-after-error]
    edits:
      worker.py:
        '"explicit"': '"implicit"'
        "consumer.acknowledge(message, process(message))": "process(message)"
        "while not stopping.is_set():\n        try:\n            store": "while True:\n        try:\n            store"
        "stopping.wait(RETRY_SECONDS)": "break"
  starts-at-end:
    verdict: failed
    harm: [missing]
    cause: The group has the default share.auto.offset.reset=latest, so it skips the first records of a topic that is created again.
    causeCodes: [reset-to-end]
    note: It needs `--faults recreated-topic`. No default step fails, because a share group reads an added partition from its beginning (KAFKA-20742).
    description:
      group:
        workers:
          config:
            share.isolation.level: read_committed
            share.record.lock.duration.ms: 15000
