title: A Spring listener with a JSON deserializer
truth:
  inputs: topic:orders
  outputs: [topic:invoices]
  blocked: This error handler cannot process 'SerializationException's directly
variants:
  safe:
    verdict: passed
    files:
      application.properties: safe.properties
  blocking:
    verdict: failed
    harm: [blocked]
    cause: The default setup stops at a record that it cannot deserialize.
    causeCodes: [blocked]
    files:
      application.properties: blocking.properties
