title: A consumer sends no heartbeat between the batches of a large fetch, and is removed from its group
reports: ["https://github.com/tulios/kafkajs/issues/708"]
truth:
  inputs: topic:orders
  outputs: [file:invoices.log]
variants:
  buggy:
    verdict: failed
    harm: [duplicated, stalled]
    cause: The batches of one fetch outlast the session, so the consumer is evicted and repeats them.
    causeCodes: [eviction-under-backlog, repeated-after-interruption]
    note: The bug shows with 120 waiting records in each of 12 partitions.
  fixed:
    verdict: passed
    edits:
      package.json:
        '"kafkajs": "1.12.0"': '"kafkajs": "2.2.4"'
