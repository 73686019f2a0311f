title: A sarama consumer with a circuit breaker that stays open for 60 s
include: [../../shared/go]
needs: [redis]
truth:
  inputs: topic:orders
  outputs: ["exec:sort -u delivered.log"]
  countsDiffer: The application logs a delivery after the response, which a fault may drop.
variants:
  correct:
    core: true
    verdict: passed
  dedup:
    core: true
    verdict: failed
    harm: [missing]
    cause: The order is marked as sent before the call, so the next attempt takes it for a duplicate.
    causeCodes: [committed-at-second-attempt]
    note: The kill loses an order only if it falls between the mark and the call, which depends on timing.
