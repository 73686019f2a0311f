command: [software/bin/python, app.py]
topic: [in:3]
feed: topic:in
expect: exec:find topics -name '*.txt' -exec cat {} +
reset: rm -rf topics && mkdir topics
