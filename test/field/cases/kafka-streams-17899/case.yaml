title: A stream task with a buffer per partition, after Kafka Streams
reports:
  - https://github.com/apache/kafka/pull/17899
  - https://github.com/apache/kafka/pull/17919
blind: true
include: [../../shared/reenacted, ../../shared/plumbing, ../../shared/service]
truth:
  inputs: topic:in
  outputs: [topic:out]
variants:
  buggy:
    verdict: failed
    harm: [missing, stalled]
    cause: A paused partition is resumed only when its buffer has exactly the limit's size. Skipping a corrupted record can step over that size.
    causeCodes: [silent-without-output, blocked]
    note: "Trigger: one poll returns over ten records of a partition, and the tenth from the end is invalid while an earlier one is valid."
  fixed:
    verdict: passed
    note: >-
      Re-enacted with confluent-kafka and eager rebalancing. The buffer's limit is a hundredth of the
      default, because the feed is slow. The twin resumes at or below the limit, like the real fix.
