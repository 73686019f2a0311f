command: [software/bin/python, billing.py]
topic: [orders:3, invoices:3]
feed: topic:orders
schema: orders.avsc
expect: [topic:invoices]
