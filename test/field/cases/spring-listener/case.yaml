title: A Spring pipeline in two instances
truth:
  inputs: topic:orders
  outputs: [topic:invoices]
variants:
  safe:
    verdict: passed
    files:
      application.properties: safe.properties
  lossy:
    verdict: failed
    harm: [missing]
    cause: With acks=1, the leader fails before a follower has the record.
    causeCodes: [unreplicated-tail, deposed-leader, leader-lost-power, only-copy-failed]
    files:
      application.properties: lossy.properties
