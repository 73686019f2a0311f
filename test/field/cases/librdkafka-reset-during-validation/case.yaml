title: librdkafka resets a valid position to the log end, and skips records
component: librdkafka 2.2.0
reports: ["https://github.com/confluentinc/librdkafka/issues/4447"]
truth:
  inputs: topic:shipments
  outputs: ['stdout:handled (\S+)']
  mayStartAtEnd: true
variants:
  buggy:
    verdict: failed
    exploration: found
    harm: [missing]
    cause: >-
      After a leader change, the consumer's OffsetForLeaderEpoch request fails once. In the report,
      the new leader's name did not resolve. The consumer then resets its position to the log end.
    causeCodes: [reset-to-end]
  fixed:
    verdict: passed
    note: confluent-kafka 2.3.0.
    edits:
      requirements.txt:
        "confluent-kafka==2.2.0": "confluent-kafka==2.3.0"
