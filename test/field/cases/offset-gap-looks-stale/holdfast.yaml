command: [software/bin/python, app.py]
topic: [in:3]
feed: topic:in
expect: exec:find . -path './store/*.ids' -exec cat {} +
guarantee: [exactly-once]
reset: rm -rf store
