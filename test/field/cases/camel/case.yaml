title: A Camel route into PostgreSQL
needs: [postgres]
truth:
  inputs: topic:orders
  outputs: ['exec:psql -Atc "select id from orders"']
variants:
  safe:
    verdict: passed
    files:
      application.properties: safe.properties
  lossy:
    verdict: failed
    harm: [missing]
    cause: Camel logs a failed exchange, goes on with the next record, and commits both.
    causeCodes: [committed-after-error]
    files:
      application.properties: lossy.properties
