title: Spring Kafka with the config that its documents call safe
truth:
  inputs: topic:orders
  outputs: [topic:invoices]
variants:
  release:
    verdict: failed
    harm: [duplicated]
    cause: A commit takes effect but times out, and its record is processed again.
    causeCodes: [repeated-after-error]
