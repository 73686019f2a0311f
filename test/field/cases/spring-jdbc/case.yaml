title: A Spring listener that writes to PostgreSQL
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
    cause: The default error handler tries a record ten times without a pause, and commits it.
    causeCodes: [committed-after-error]
    files:
      application.properties: lossy.properties
