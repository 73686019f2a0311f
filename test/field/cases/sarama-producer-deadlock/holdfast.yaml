command: [software/program]
topic: [clicks:1]
service: true
accepted: stdout:accepted (\S+)
expect: [topic:clicks]
