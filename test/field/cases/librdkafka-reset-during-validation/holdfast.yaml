command: [software/bin/python, -u, app.py]
topic: [shipments:1]
feed: topic:shipments
expect: ['stdout:handled (\S+)']
