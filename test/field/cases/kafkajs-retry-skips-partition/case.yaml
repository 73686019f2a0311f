title: kafkajs resolves a send() although one partition's records were not stored
component: KafkaJS 2.2.4
reports:
  - https://github.com/tulios/kafkajs/issues/1798
  - https://github.com/tulios/kafkajs/issues/1303
truth:
  inputs: stdout:accepted (\S+)
  outputs: [topic:readings]
variants:
  buggy:
    verdict: failed
    exploration: found
    harm: [missing]
    cause: >-
      During a send() that spans partitions, a leader moves to a broker that has already responded.
      The retry leaves out that partition.
    causeCodes: [dropped-after-error]
  fixed:
    verdict: passed
    note: Each send() has records for one partition only.
