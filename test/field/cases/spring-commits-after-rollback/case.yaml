title: An offset is committed although the database transaction failed to commit
reports: ["https://github.com/spring-projects/spring-kafka/issues/2775"]
needs: [postgres]
truth:
  inputs: topic:orders
  outputs: ['exec:psql -Atc "select id from orders"']
variants:
  buggy:
    verdict: failed
    harm: [missing]
    cause: The database transaction is rolled back, and the offset is committed.
    causeCodes: [committed-after-error]
  fixed:
    verdict: passed
