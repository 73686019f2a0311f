command: [software/bin/python, billing.py, worker, --without-web]
instances: 2
topic: [orders:3, invoices:3]
feed: topic:orders
expect: topic:invoices
guarantee: exactly-once
