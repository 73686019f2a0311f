command: [software/program]
topic: [events:1]
service: true
accepted: stdout:accepted (\S+)
expect: [topic:events]
guarantee: [exactly-once]
