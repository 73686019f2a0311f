title: A Kafka Streams pipeline
truth:
  inputs: topic:orders
  outputs: [topic:invoices]
variants:
  safe:
    verdict: passed
    files:
      streams.properties: safe.properties
  lossy:
    verdict: failed
    harm: [duplicated]
    cause: The default guarantee repeats the work since the last commit after a crash.
    causeCodes:
      - processed-again
      - resent-after-interruption
      - resent-after-redelivery
      - read-uncommitted
    files:
      streams.properties: lossy.properties
