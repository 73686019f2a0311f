title: sarama's asynchronous producer deadlocks and never sends again
component: sarama 1.31.1
reports:
  - https://github.com/IBM/sarama/issues/2133
  - https://github.com/IBM/sarama/issues/2155
truth:
  inputs: stdout:accepted (\S+)
  outputs: [topic:clicks]
variants:
  buggy:
    verdict: failed
    exploration: found
    harm: [stalled]
    cause: The connection closes while several Produce requests are in flight. The producer then deadlocks.
    causeCodes: [silent-without-output, silent-after-error]
  fixed:
    verdict: passed
    note: sarama 1.33.0.
    edits:
      go.mod:
        "github.com/Shopify/sarama v1.31.1": "github.com/Shopify/sarama v1.33.0"
