title: A sarama consumer with retry topics of 5 s and 60 s, and a dead letter topic
include: [../../shared/go]
truth:
  inputs: topic:orders
  outputs: [file:delivered.log, topic:dead]
  countsDiffer: The application logs a delivery after the response, which a fault may drop.
variants:
  correct:
    verdict: passed
  unchecked:
    verdict: failed
    harm: [missing]
    cause: The call fails, the write to the retry topic fails too, and the record is committed.
    causeCodes: [committed-after-error]
    note: trigger.json exposes it.
