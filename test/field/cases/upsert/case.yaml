title: A franz-go consumer that keeps the latest order of each key
include: [../../shared/go]
needs: [postgres]
truth:
  inputs: topic:orders
  outputs: ['exec:psql -Atc "select encode(key, ''escape''), id from latest"']
  form: latest
variants:
  correct:
    core: true
    verdict: passed
  stale:
    verdict: failed
    harm: [missing]
    cause: A failed write is repeated after a later one of its key, and overwrites it.
    causeCodes: [wrong-after-late-write]
    note: A later input of the key would repair the row, so the keys retire. Repeated single failures expose it.
