- id: commit-timeout
  title: A record is processed twice if the commit of its transaction takes effect but times out
  class: bug
  component: Spring Kafka 4.2.1
  foundBy: check
  plan:
    version: 1
    steps:
      - trigger: { operation: EndTxn }
        fault: { kind: drop-response }
        repeatMs: 65000
        pauseMs: 2000
  expected: >-
    With a transaction manager, a read, process and write sequence
    [completes exactly once](https://docs.spring.io/spring-kafka/reference/kafka/exactly-once.html).
  seen: >-
    The coordinator commits a transaction, but for a minute no response to that reaches the producer. `commitTransaction()` throws
    `TimeoutException` after `max.block.ms`, and the container logs "Transaction rolled back". It then processes the record
    again in a new transaction, and a `read_committed` consumer receives both outputs.
  cause: >-
    `KafkaMessageListenerContainer.invokeRecordListenerInTx` treats every exception of the commit, except fencing, as a rollback,
    and `DefaultAfterRollbackProcessor` seeks back to the record. After a timeout the outcome is unknown, and `KafkaProducer`
    asks for another call of `commitTransaction()`. Instead, `CloseSafeProducer` discards the producer, and the container does
    not look up the group's committed offset.
- id: cause-of-repeated-commit
  title: The report gave a wrong cause, and no fix, for the duplicate after a commit's timeout
  class: holdfast
  foundBy: check
  seen: The verdict was right, but the report said that the consumer had resumed at its last committed offset.
  cause: >-
    The audit had no cause for a commit that takes effect and is never acknowledged. It now names that commit.
- id: withheld-response-delivered
  title: On Apache Kafka, a broker that was to crash before its response still delivered that response
  class: holdfast
  foundBy: check
  seen: >-
    A plan killed all brokers after an EndTxn request had taken effect. The producer received the response all the same, so the
    replay passed without the fault that it named.
  cause: >-
    The proxy ended the delay of a response when the broker's connection closed, and passed the response on. It now drops it.
