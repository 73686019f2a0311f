command: [software/program]
topic: [payments:1]
service: true
accepted: stdout:accepted (\S+)
expect: [topic:payments]
