command: [software/bin/python, app.py, "{port}"]
topic: [in:3]
feed: topic:in
expect: http://127.0.0.1:{port}/ids
guarantee: [exactly-once]
