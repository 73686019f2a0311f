title: A worker dies at its start
reports: ["https://github.com/pipelinedb/pipeline_kafka/issues/23"]
include: [../../shared/reenacted]
needs: [postgres]
truth:
  inputs: topic:in
  outputs: ['exec:psql "$DATABASE_URL" -Atc ''select id from done''']
variants:
  buggy:
    core: true
    verdict: failed
    harm: [missing, stalled]
    cause: A worker whose first metadata request took over a second exited and was never replaced, while the server lived on.
    causeCodes: [silent-without-output]
    note: "Trigger: the application starts five seconds before the broker."
  fixed:
    verdict: passed
    note: >-
      Re-enacted with confluent-kafka, three threads, and offsets in PostgreSQL, which is no
      dependency, because the original runs inside its database. The twin restarts workers, like the
      real fix.
