title: A spout and a bolt, after Apache Storm
reports:
  - https://github.com/apache/storm/issues/6212
  - https://github.com/apache/storm/issues/6125
blind: true
include: [../../shared/reenacted, ../../shared/plumbing]
needs: [http-service]
truth:
  inputs: topic:in
  outputs: [file:service.log]
variants:
  buggy:
    verdict: failed
    harm: [missing, stalled]
    cause: The spout does not poll while 100 offsets are uncommitted, but only a poll can replay the failed tuple that holds up the commit.
    causeCodes: [silent-after-error]
    note: "Trigger: 120 records arrive at once, and the service responds with 500 for 1.5 seconds."
  fixed:
    verdict: passed
    note: >-
      Re-enacted with confluent-kafka and the reported parameters: one partition, 100 uncommitted
      offsets, and ten tuples per second. A tuple fails if its request fails. An acknowledged tuple
      stops counting at once, without waiting for the commit timer. The twin polls whenever a retry
      is due, as Storm does since STORM-2343 and STORM-2549.
