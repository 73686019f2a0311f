title: Partition consumers stop delivering records, without an error
component: sarama 1.48.0
reports:
  - https://github.com/IBM/sarama/issues/3514
  - https://github.com/IBM/sarama/issues/3628
truth:
  inputs: topic:orders
  outputs: ['stdout:handled (\S+)']
variants:
  buggy:
    verdict: failed
    exploration: found
    harm: [stalled]
    cause: >-
      The partition consumers stop after a broker reboot, a leadership change with NOT_COORDINATOR,
      or a brief disconnection from all brokers.
    causeCodes: [silent-without-output, silent-after-error]
  fixed:
    verdict: passed
    note: "sarama 1.50.3 has the two fixes that the maintainer names (#3524 and #3630)."
    edits:
      go.mod:
        "github.com/IBM/sarama v1.48.0": "github.com/IBM/sarama v1.50.3"
