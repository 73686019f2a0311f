command: [software/program]
instances: 2
topic: [orders:3, invoices:3]
feed: topic:orders
expect: topic:invoices
guarantee: at-least-once
