command: [software/bin/python, pipeline.py]
topic: [orders:3, invoices:3]
feed: topic:orders
expect: [topic:invoices]
