title: A kafka-go consumer with an inbox table and exponential backoff
include: [../../shared/go]
needs: [postgres]
truth:
  inputs: topic:orders
  outputs: ['exec:psql -Atc "select id from results"']
variants:
  correct:
    verdict: passed
  bounded:
    verdict: failed
    harm: [missing]
    cause: The consumer gives up after 15 s of retries, and commits the record.
    causeCodes: [committed-after-error]
    note: trigger.json exposes it.
  commit:
    core: true
    verdict: failed
    harm: [missing]
    cause: The error of COMMIT is ignored, so a transaction that never committed is not repeated.
    causeCodes: [committed-after-error]
    note: No default fault aims to fail a COMMIT, so a run finds it only by chance.
