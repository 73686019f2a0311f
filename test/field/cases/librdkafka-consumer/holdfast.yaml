command: [software/bin/python, -u, app.py]
topic: [orders:3]
feed: topic:orders
expect: ['stdout:handled (\S+)']
