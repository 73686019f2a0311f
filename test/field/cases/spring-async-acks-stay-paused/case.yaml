title: A Spring container with asynchronous acknowledgements stays paused forever
component: Spring Kafka 4.0.7
reports:
  - https://github.com/spring-projects/spring-kafka/issues/4687
  - https://github.com/spring-projects/spring-kafka/pull/4688
truth:
  inputs: topic:orders
  outputs: ['stdout:handled (\S+)']
variants:
  buggy:
    verdict: failed
    exploration: found
    harm: [stalled]
    cause: >-
      The group rebalances while records are in flight, and the consumer gets the same partitions
      back. Their late acknowledgements keep the container paused.
    causeCodes: [silent-without-output]
  fixed:
    verdict: passed
    note: spring-kafka 4.0.8 ignores the acknowledgements of records that were delivered before their partition was revoked.
    edits:
      pom.xml:
        "4.0.7": "4.0.8"
