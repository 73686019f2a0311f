command: [node, billing.cjs]
topic: [orders:3, invoices:3]
feed: topic:orders
expect: [topic:invoices]
