title: Kafka Connect's file source
truth:
  inputs: file:app.log
  outputs: [topic:logs]
variants:
  safe:
    verdict: passed
    files:
      connector.properties: safe.properties
  lossy:
    verdict: failed
    harm: [missing]
    cause: With acks=1, the leader fails before a follower has the record.
    causeCodes: [unreplicated-tail, deposed-leader, leader-lost-power, only-copy-failed]
    files:
      connector.properties: lossy.properties
