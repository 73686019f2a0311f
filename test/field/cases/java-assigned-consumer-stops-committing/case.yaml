title: A consumer with assigned partitions never commits again, so a restart repeats everything since then
reports:
  - https://github.com/apache/kafka/pull/11631
  - https://issues.apache.org/jira/browse/KAFKA-13563
truth:
  inputs: topic:orders
  outputs: ['stdout:handled (\S+)']
variants:
  buggy:
    verdict: failed
    exploration: missed
    harm: [duplicated]
    cause: >-
      The consumer uses assign() and commitAsync(), and has to look up its coordinator again. It
      never does, so every later commit fails.
    causeCodes: []
    note: >-
      With trigger.json, the commits fail until a restart, after which the consumer handles its records again.
      The run passes, because at-least-once allows duplicates.
  fixed:
    verdict: passed
    note: kafka-clients 3.1.2 clears the finished FindCoordinator future, which 3.1.0 does only in the heartbeat thread.
    edits:
      pom.xml:
        "3.1.0": "3.1.2"
