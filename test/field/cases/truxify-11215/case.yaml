title: An order API that writes to an outbox, after Truxify
reports: ["https://github.com/KanishJebaMathewM/Truxify/issues/11215"]
blind: true
include: [../../shared/reenacted, ../../shared/plumbing, ../../shared/service]
needs: [postgres]
truth:
  inputs: exec:psql -Atc "select id from orders"
  outputs: [topic:orders]
  countsDiffer: Every stored row needs its event, also if its request has failed.
variants:
  buggy:
    verdict: failed
    harm: [missing]
    cause: The order and its outbox row are two transactions, and a failure of the second is only logged.
    causeCodes: [dual-write, dropped-after-error]
    note: "Trigger: the API is killed, or the database fails, between the two statements."
  fixed:
    verdict: passed
    note: >-
      Re-enacted with confluent-kafka, a connection per statement instead of PostgREST, and a relay
      that polls every second. The twin writes both rows in one transaction, like the real fix.
