command: [software/bin/python, app.py]
instances: 2
topic: [in:3]
feed: topic:in
expect: file:done.txt
