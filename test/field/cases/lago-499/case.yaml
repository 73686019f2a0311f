title: An events processor, after Lago
reports: ["https://github.com/getlago/lago/pull/499"]
blind: true
include: [../../shared/reenacted, ../../shared/plumbing, ../../shared/service]
needs: [postgres]
truth:
  inputs: topic:in
  outputs: [topic:enriched]
variants:
  buggy:
    verdict: failed
    harm: [missing]
    cause: A transient database error counts as an unknown metric, so a valid event is committed without being enriched.
    causeCodes: [committed-after-error]
    note: >-
      Trigger: one query fails. The event reaches the dead letter topic, as in the original. It counts
      as missing, because it is never billed.
  fixed:
    verdict: passed
    note: >-
      Re-enacted with confluent-kafka and one query per batch. The proposed fix leaves the record
      uncommitted, to be consumed again. The twin retries the query in place.
