title: An order service with an outbox, after Truxify
reports:
  - https://github.com/KanishJebaMathewM/Truxify/issues/11285
  - https://github.com/KanishJebaMathewM/Truxify/pull/11361
blind: true
include: [../../shared/reenacted, ../../shared/plumbing]
needs: [postgres, http-recorder]
truth:
  inputs: file:accepted.log
  outputs: [topic:orders]
variants:
  buggy:
    verdict: failed
    harm: [missing]
    cause: The code that should publish the rows of an outbox table to Kafka passes them only to listeners in its own process, and marks them as published.
    causeCodes: [dropped-without-fault]
    note: "Trigger: any order, without a fault."
  fixed:
    verdict: passed
    note: >-
      Re-enacted with confluent-kafka. The interval and the batch size are the project's defaults.
      The twin marks a row after the acknowledgement, like the real fix. Unlike the original, it
      retries without limit, and does not wait after a full batch.
