title: A kafkajs consumer stops for good while its process stays alive
component: KafkaJS 2.2.4
reports: ["https://github.com/tulios/kafkajs/issues/1443"]
truth:
  inputs: topic:signups
  outputs: ['stdout:handled (\S+)']
variants:
  buggy:
    verdict: failed
    exploration: found
    harm: [stalled]
    cause: The consumer stops at an error that kafkajs does not retry, such as UNKNOWN_SERVER_ERROR for an OffsetCommit.
    causeCodes: [silent-without-output, silent-after-error]
  fixed:
    verdict: passed
    note: It starts a new consumer after a crash that kafkajs does not restart.
