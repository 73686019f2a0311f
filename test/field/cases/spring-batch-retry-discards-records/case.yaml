title: Spring's batch error handler discards the records that it polls between retries
component: Spring Kafka 2.8.7
reports: ["https://github.com/spring-projects/spring-kafka/issues/2340"]
truth:
  inputs: topic:orders
  outputs: [topic:invoices]
variants:
  buggy:
    verdict: failed
    exploration: missed
    harm: [missing]
    cause: >-
      The group rebalances while the error handler is retrying a failed batch. The consumer is no
      longer paused, and what it polls is discarded.
    causeCodes: [committed-after-rebalance]
    note: A rebalance that ends outside the retries loses nothing.
  fixed:
    verdict: passed
    note: Since 2.8.8, spring-kafka pauses the consumer again when partitions are assigned during a retry.
    edits:
      pom.xml:
        "2.8.7": "2.8.11"
