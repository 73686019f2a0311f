command: [software/program]
instances: 2
topic: [orders:3, invoices:3]
feed: topic:orders
expect: topic:invoices
outputs-per-input: 1 # Each message gets a new UUID, so a duplicate differs from its original.
guarantee: at-least-once
