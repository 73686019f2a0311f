command: [software/router, "{brokers}", sarama.json]
topic: [orders:3, invoices:3]
feed: topic:orders
expect: [topic:invoices]
