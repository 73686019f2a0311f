title: Failed records stay uncompleted until the consumer throttles itself for good
reports: ["https://github.com/plecto/motorway/pull/45"]
blind: true
include: [../../shared/reenacted]
truth:
  inputs: topic:in
  outputs: [file:done.txt]
  blocked: too many uncompleted records, [01] of them queued
variants:
  buggy:
    verdict: failed
    harm: [blocked, stalled]
    cause: >-
      The application counts a failed record as still in progress, so it never commits a later offset. With more than
      3000 such records in a partition, the consumer reads one record every five seconds, also after a restart.
    causeCodes: [blocked, silent-without-output]
    note: "Trigger: one partition gets 4500 invalid records."
  fixed:
    verdict: passed
    note: >-
      Re-enacted with confluent-kafka and the original's limits. Only an invalid record fails in this pipeline.
      The twin stops tracking a failed record, like the real fix.
