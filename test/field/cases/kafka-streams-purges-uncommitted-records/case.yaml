title: An exactly-once Kafka Streams application deletes repartition records before it has committed them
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
      With trigger.json, the buggy twin reset its out-of-range offsets and lost 16 of 880 records.
      The plan depends on timing, because the purge runs every 30 seconds; a single long rebalance
      lost nothing. The fixed twin was fenced four times under the same steps, with shorter trigger
      timeouts, and lost none of 872 records.
  fixed:
    verdict: passed
    note: kafka-streams 3.7.2 purges a repartition topic up to the committed offsets, not the consumed offsets.
    edits:
      pom.xml:
        "3.7.1": "3.7.2"
