command: [node, app.cjs]
topic: [entity-events:3]
service: true
accepted: stdout:accepted (\S+)
expect: [topic:entity-events]
