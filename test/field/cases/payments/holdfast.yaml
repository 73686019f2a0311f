command: [node, payments.cjs]
topic: [orders:3]
feed: topic:orders
dependency: [SERVICE_URL]
expect: [file:service.log]
guarantee: [exactly-once]
known:
  - principle: drop-aborted
    after: [input]
    reason: kafkajs delivers some records of aborted transactions that overlap.
