command: [node, app.cjs]
topic: [readings:3]
service: true
accepted: stdout:accepted (\S+)
expect: [topic:readings]
