title: A franz-go loader that keeps its offsets in PostgreSQL
include: [../../shared/go]
needs: [postgres]
truth:
  inputs: topic:orders
  outputs: ['exec:psql -Atc "select id from results"']
variants:
  correct:
    verdict: passed
  apart:
    core: true
    verdict: failed
    harm: [missing]
    cause: The offset is stored outside the transaction. The transaction never commits, and is not repeated.
    causeCodes: [dropped-after-error]
