title: Kafka Connect's file sink
truth:
  inputs: topic:orders
  outputs: [file:orders.txt]
variants:
  safe:
    verdict: passed
    files:
      connector.properties: safe.properties
