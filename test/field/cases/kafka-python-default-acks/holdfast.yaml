command: [software/bin/python, -u, app.py]
topic: [views:3]
service: true
accepted: stdout:accepted (\S+)
expect: [topic:views]
