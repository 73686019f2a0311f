title: A replication slot advances past changes whose delivery has failed
reports: ["https://github.com/lukashes/outboxx/pull/110"]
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
    cause: >-
      There is no delivery callback. A record that fails for good leaves the producer's queue, so the flush
      succeeds and the relay confirms a later position.
    causeCodes: [dropped-without-output, dropped-after-error]
    note: "Trigger: the broker is down for 45 seconds, and the relay is then restarted."
  fixed:
    verdict: passed
    note: >-
      Re-enacted with confluent-kafka, the original's producer config and intervals, and the SQL interface
      of the slot. After a failed delivery, the twin confirms nothing and exits, like the real fix.
