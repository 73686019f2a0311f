title: A burst fills the producer's queue, and the record that did not fit is not sent again
reports: ["https://github.com/confluentinc/confluent-kafka-python/issues/235"]
truth:
  inputs: topic:orders
  outputs: [topic:invoices]
variants:
  buggy:
    verdict: failed
    harm: [missing]
    cause: When the producer's queue is full, the application drops the output record, and still commits the offset of its input.
    causeCodes: [committed-without-fault, committed-without-output]
    note: The bug shows with 250,000 waiting records in one partition.
  fixed:
    verdict: passed
