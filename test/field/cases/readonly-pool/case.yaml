title: A pool keeps its read-only connections after a failover
reports: ["https://github.com/goldsky-io/streamling/issues/65"]
include: [../../shared/node]
needs: [postgres]
truth:
  inputs: topic:orders
  outputs: ['exec:psql -Atc "select id from orders"']
variants:
  buggy:
    verdict: failed
    harm: [stalled]
    cause: The pool checks only that a connection is alive, so each retry gets 25006 from the former primary.
    causeCodes: [looping-after-error]
    note: "Trigger: the database fails over, and never closes its old connections. That is no default step."
  fixed:
    verdict: passed
    note: Re-enacted with kafkajs and pg. The twin discards read-only connections, as the report's fix does.
