command: [software/bin/python, -u, app.py]
topic: [documents:3]
feed: topic:documents
expect: ['stdout:handled (\S+)']
