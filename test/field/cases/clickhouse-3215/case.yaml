title: A table engine that reads a topic, after ClickHouse
reports: ["https://github.com/ClickHouse/ClickHouse/pull/3215"]
blind: true
include: [../../shared/reenacted, ../../shared/plumbing]
needs: [postgres]
truth:
  inputs: topic:in
  outputs: ['exec:psql -Atc "select id from events"']
variants:
  buggy:
    verdict: failed
    harm: [missing, stalled]
    cause: After an exception between claiming the only consumer and the first read, the consumer is never returned to its pool.
    causeCodes: [silent-without-output, silent-after-error]
    note: "Trigger: the database rejects new connections for seven seconds."
  fixed:
    verdict: passed
    note: >-
      Re-enacted with confluent-kafka and the engine's defaults: one consumer, 65,536 rows and 7.5
      seconds. The report does not name the exception. Here, the step before the first read opens
      the target table, which is in PostgreSQL. The twin claims the consumer when it starts to read,
      like the real fix. The report's other deadlock, at shutdown, is left out.
