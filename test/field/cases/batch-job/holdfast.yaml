command: [software/bin/python, export.py]
repeat: true
topic: [orders:3]
accepted: stdout:exported (\S+)
expect: [topic:orders]
