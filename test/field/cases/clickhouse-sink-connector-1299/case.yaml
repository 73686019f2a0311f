title: A database sink connector, after Altinity's for ClickHouse
reports:
  - https://github.com/Altinity/clickhouse-sink-connector/issues/1299
  - https://github.com/Altinity/clickhouse-sink-connector/pull/1345
blind: true
include: [../../shared/reenacted, ../../shared/plumbing]
needs: [postgres]
truth:
  inputs: topic:in
  outputs: ['exec:psql -Atc "select id from events"']
variants:
  buggy:
    verdict: failed
    harm: [missing]
    cause: The task commits records that are only in the queue of its writer thread, and the process then ends.
    causeCodes: [exited-after-commit]
    note: "Trigger: SIGTERM four seconds after the start."
  fixed:
    verdict: passed
    note: >-
      Re-enacted with confluent-kafka and PostgreSQL. The writer runs every 30 seconds, as reported.
      Like Kafka Connect, the task commits every 60 seconds and when it gives up its partitions. The
      twin commits only inserted records, like the real fix.
