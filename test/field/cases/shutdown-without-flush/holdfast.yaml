command: [software/bin/python, -u, app.py]
topic: [logs:3]
service: true
accepted: stdout:accepted (\S+)
expect: [topic:logs]
