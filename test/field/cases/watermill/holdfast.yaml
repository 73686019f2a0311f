command: [software/program, "{brokers}", sarama.json]
topic: [orders:3, invoices:3]
feed: topic:orders
expect: [topic:invoices]
