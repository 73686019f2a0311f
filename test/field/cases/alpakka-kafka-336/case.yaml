title: A partitioned source, after Alpakka Kafka
reports:
  - https://github.com/akka/alpakka-kafka/issues/336
  - https://github.com/akka/alpakka-kafka/pull/589
blind: true
include: [../../shared/reenacted, ../../shared/plumbing]
needs: [http-service]
truth:
  inputs: topic:in
  outputs: [file:service.log]
variants:
  buggy:
    verdict: failed
    harm: [missing]
    cause: >-
      A substream closes after a rebalance that has returned its partition. Its buffer is dropped,
      and the next substream starts at the consumer's position and commits past those records.
    causeCodes: [committed-without-output, committed-without-fault, committed-after-rebalance]
    note: "Trigger: a rebalance during a backlog, while each request takes 50 ms."
  fixed:
    verdict: passed
    note: >-
      Re-enacted with confluent-kafka, four partitions and four instances as reported, and the
      defaults of 500 records and 500 ms. The thread shows the loss at rebalances and names the fix.
      The delayed close that links the two is from the project's issue 570. The twin seeks back to
      the first record of the buffer, like the real fix.
