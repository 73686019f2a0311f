title: A consumer proxy, after Kafka-Pixy
reports:
  - https://github.com/mailgun/kafka-pixy/issues/100
  - https://github.com/mailgun/kafka-pixy/pull/104
blind: true
include: [../../shared/reenacted, ../../shared/plumbing, ../../shared/service]
needs: [http-service]
truth:
  inputs: topic:in
  outputs: [file:service.log]
variants:
  buggy:
    verdict: failed
    harm: [missing, stalled]
    cause: A fetcher stops when its offset is out of range, and nothing starts it again while the member keeps the partition.
    causeCodes: [silent-after-error, silent-without-output]
    note: "Trigger: records are deleted beyond the fetch position of a running consumer. The next assignment cures the stall."
  fixed:
    verdict: passed
    note: >-
      Re-enacted with confluent-kafka, a prefetch of 64 records, and requests to the client instead of
      long polling. Both variants adjust an invalid offset at assignment. The twin starts its fetchers
      again at an adjusted offset, as the real fix intends.
