title: A stream for each partition, polled on demand, after ZIO Kafka
reports:
  - https://github.com/zio/zio-kafka/issues/1288
  - https://github.com/zio/zio-kafka/issues/1350
include: [../../shared/reenacted]
truth:
  inputs: topic:in
  outputs: [topic:out]
variants:
  buggy:
    verdict: failed
    harm: [stalled]
    cause: The streams of lost partitions are ended but stay in the table, so the loop sees no demand, and never polls again.
    causeCodes: [silent-without-output]
    note: "Trigger: an eviction, after which the join takes longer than one poll."
  fixed:
    verdict: passed
    note: Re-enacted with confluent-kafka. The twin removes the streams of lost partitions, as it does those of revoked ones.
