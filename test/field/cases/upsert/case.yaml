title: A franz-go consumer that keeps the latest order of each key
include: [../../shared/go]
needs: [postgres]
truth:
  inputs: topic:orders
  outputs: ['exec:psql -Atc "select id from latest"']
  form: latest
variants:
  correct:
    core: true
    verdict: passed
  stale:
    verdict: failed
    harm: [missing]
    cause: A failed write is repeated after a later one of its key, and overwrites it.
    causeCodes: []
    note: The next input of the key repairs the row. Keys that retire after two updates expose it, under repeated single failures.
