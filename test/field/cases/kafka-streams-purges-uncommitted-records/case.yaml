title: An exactly-once Kafka Streams application deletes repartition records before it has committed them
component: Kafka Streams 3.7.1
reports:
  - https://github.com/apache/kafka/pull/17686
  - https://github.com/apache/kafka/pull/17663
  - https://issues.apache.org/jira/browse/KAFKA-17635
truth:
  inputs: topic:orders
  outputs: [topic:invoices]
variants:
  buggy:
    verdict: failed
    exploration: missed
    harm: [missing]
    cause: The periodic purge runs while the consumed offsets are ahead of the committed ones, and the commit then does not succeed.
    causeCodes: []
    note: >-
      With trigger.json, the application resets its out-of-range offsets and loses records. The plan depends
      on timing, because the purge runs every 30 seconds: a single long rebalance loses nothing.
  fixed:
    verdict: passed
    note: kafka-streams 3.7.2 purges a repartition topic up to the committed offsets, not the consumed offsets.
    edits:
      pom.xml:
        "3.7.1": "3.7.2"
