title: An indexing service commits events that it has failed to store
reports: ["https://github.com/apache/incubator-kie-kogito-apps/pull/154"]
blind: true
include: [../../shared/reenacted, ../../shared/postgres]
needs: [postgres]
truth:
  inputs: topic:in
  outputs: ['exec:psql -Atc "select id from events"']
variants:
  buggy:
    verdict: failed
    harm: [missing]
    cause: An event is acknowledged on receipt, so it is committed even if storing it fails.
    causeCodes: [committed-after-error, exited-after-commit]
    note: "Trigger: inserts fail for two seconds."
  fixed:
    verdict: passed
    note: >-
      Re-enacted with confluent-kafka, and PostgreSQL in place of Infinispan. The twin acknowledges an event once it
      is stored, like the real fix. It also retries, because the next acknowledgement would pass a failed event.
