- id: overlapping-aborted-transactions
  title: A `read_committed` consumer receives the records of an aborted transaction that overlaps with another
  class: bug
  component: KafkaJS 2.2.4
  guarantee: exactly-once
  plan:
    version: 1
    steps:
      - { scenario: aborted-input }
      - { scenario: aborted-input }
      - { scenario: aborted-input }
      - { scenario: aborted-input }
  expected: >-
    With the default `readUncommitted: false`, [the consumer returns no aborted records](https://kafka.js.org/docs/consuming#options).
  seen: >-
    The handler got orders from aborted transactions, and stored them. That takes two producers whose aborted transactions overlap
    in one partition. The default run stored such an order too, and passed because at-least-once delivery allows that, so the plan
    is played under `exactly-once`. The duplicates in the recorded replay on Apache Kafka are unrelated: an insert timed out.
  cause: >-
    `filterAbortedMessages.js` compares each record only with the first entry of the response's `abortedTransactions`, as if
    that list were sorted by first offset. Brokers list the transactions in the order of their abort markers. If the transaction that
    began later is aborted first, the earlier one's records pass the filter. The Java consumer sorts the list in a priority queue.
  reproduction: kafkajs-overlapping-aborted-transactions
