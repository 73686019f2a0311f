command: [software/bin/python, -u, app.py]
topic: [orders:3]
feed: topic:orders
expect: [file:invoices.log]
guarantee: [skips-invalid]
