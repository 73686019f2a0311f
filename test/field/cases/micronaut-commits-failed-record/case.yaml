title: A record whose listener threw an SQL exception is committed at shutdown
reports: ["https://github.com/micronaut-projects/micronaut-kafka/issues/315"]
needs: [postgres]
truth:
  inputs: topic:orders
  outputs: ['exec:psql -Atc "select id from orders"']
variants:
  buggy:
    verdict: failed
    harm: [missing]
    cause: A record whose listener has thrown an exception is committed.
    causeCodes: [committed-after-error]
  fixed:
    verdict: passed
