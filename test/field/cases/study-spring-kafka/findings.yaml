- id: commit-timeout
  title: A record is processed twice if the commit of its transaction takes effect but times out
  class: bug
  component: Spring Kafka 4.2.1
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
  reproduction: spring-kafka-commit-timeout
