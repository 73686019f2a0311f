command: [software/bin/python, -u, app.py]
topic: [orders:3, invoices:3]
feed: topic:orders
value: '{"id":"{id}"}'
expect: [topic:invoices]
