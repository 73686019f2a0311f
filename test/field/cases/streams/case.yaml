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
      - repeated-after-interruption
      - read-uncommitted
    files:
      streams.properties: lossy.properties
