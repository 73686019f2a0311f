command: [software/bin/python, transactions.py]
topic: [orders:3, invoices:3]
feed: topic:orders
expect: [topic:invoices]
guarantee: [exactly-once]
