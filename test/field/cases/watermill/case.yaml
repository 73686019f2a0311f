title: A Watermill router on sarama
truth:
  inputs: topic:orders
  outputs: [topic:invoices]
  mayStartAtEnd: true
variants:
  safe:
    verdict: passed
    files:
      sarama.json: safe.json
  lossy:
    verdict: failed
    harm: [missing]
    cause: The defaults are acks=1, and the log end for a partition without a committed offset.
    causeCodes:
      [unreplicated-tail, deposed-leader, leader-lost-power, only-copy-failed, reset-to-end]
    files:
      sarama.json: lossy.json
