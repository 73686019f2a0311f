title: A batch of the outbox is deleted once the producer has queued it
reports: ["https://github.com/abpframework/abp/issues/24340"]
blind: true
include: [../../shared/reenacted, ../../shared/postgres]
needs: [postgres]
truth:
  inputs: exec:psql -Atc "select id from orders"
  outputs: [topic:orders]
  countsDiffer: Every stored row needs its event, also if its request has failed.
variants:
  buggy:
    verdict: failed
    harm: [missing]
    cause: The relay deletes events without waiting for their delivery reports, so an event that is never delivered is gone.
    causeCodes: [exited-after-acceptance, dropped-after-error, dropped-without-output]
    note: "Trigger: orders arrive while the broker is down, and the relay is killed before it returns."
  fixed:
    verdict: passed
    note: >-
      Re-enacted with confluent-kafka and its default delivery timeout of five minutes. The twin deletes
      a batch only if every event was acknowledged, like the real fix.
