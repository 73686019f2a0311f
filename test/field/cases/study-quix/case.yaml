title: Quix Streams with the config that its documents call safe
truth:
  inputs: topic:orders
  outputs: [topic:invoices]
variants:
  release:
    verdict: failed
    harm: [duplicated]
    cause: An instance that has lost its partitions still commits their output.
    causeCodes: [repeated-after-interruption]
