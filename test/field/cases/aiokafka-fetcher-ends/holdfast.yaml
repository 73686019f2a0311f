command: [software/bin/python, -u, app.py]
topic: [orders:3]
feed: topic:orders
value: "{id}"
expect: ['stdout:handled (\S+)']
