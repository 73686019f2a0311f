title: A reader that does not commit a record while its database is down still moves on to the next
reports: ["https://github.com/segmentio/kafka-go/issues/427"]
needs: [postgres]
truth:
  inputs: topic:orders
  outputs: ['exec:psql -Atc "select id from orders"']
variants:
  buggy:
    verdict: failed
    harm: [missing]
    cause: After a failed insert, the next fetch returns the next record, whose commit passes both.
    causeCodes: [committed-after-error]
  fixed:
    verdict: passed
