title: A Kafka Streams pipeline with a JSON deserializer
truth:
  inputs: topic:orders
  outputs: [topic:invoices]
  blocked: Deserialization exception handler is set to fail
variants:
  safe:
    verdict: passed
    files:
      streams.properties: safe.properties
  blocking:
    verdict: failed
    harm: [blocked]
    cause: The default setup stops at a record that it cannot deserialize.
    causeCodes: [blocked]
    files:
      streams.properties: blocking.properties
