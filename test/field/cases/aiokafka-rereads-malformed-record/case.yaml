title: A consumer that catches its deserializer's error reads the same malformed record forever
reports: ["https://github.com/aio-libs/aiokafka/issues/744"]
truth:
  inputs: topic:orders
  outputs: [file:invoices.log]
  blocked: (Skipping an invalid order.*\n){20}
variants:
  buggy:
    verdict: failed
    harm: [blocked]
    cause: The position does not advance past a record whose deserializer raises.
    causeCodes: [blocked]
    note: The bug shows with one record that is not JSON.
  fixed:
    verdict: passed
