command: [software/bin/python, probe.py]
topic: [orders:3]
feed: topic:orders
expect: topic:invoices
