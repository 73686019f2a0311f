title: A franz-go join of orders and payments, whose halves wait in PostgreSQL
include: [../../shared/go]
needs: [postgres]
truth:
  inputs: stdout:paid (\d+)
  outputs: [topic:shipments]
variants:
  correct:
    verdict: passed
  memory:
    core: true
    verdict: failed
    harm: [missing]
    cause: One half is committed, and is only in memory when the process exits.
    causeCodes: [exited-after-commit]
    description:
      dependency: null
