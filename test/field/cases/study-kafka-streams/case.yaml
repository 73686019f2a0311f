title: Kafka Streams with the config that its documents call safe
truth:
  inputs: topic:orders
  outputs: [topic:invoices]
variants:
  release:
    verdict: passed
