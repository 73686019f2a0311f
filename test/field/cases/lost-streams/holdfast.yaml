command: [software/bin/python, app.py]
topic: [in:3]
feed: topic:in
expect: topic:out
