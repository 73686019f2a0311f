title: A running count in Kafka Streams
truth:
  inputs: topic:orders
  outputs: [topic:counts]
  form: count
variants:
  safe:
    verdict: passed
    files:
      streams.properties: safe.properties
  lossy:
    verdict: failed
    harm: [missing]
    cause: Without a changelog, the store is empty after a restart, but the offsets stay committed.
    causeCodes: [wrong-after-restart]
    files:
      streams.properties: lossy.properties
