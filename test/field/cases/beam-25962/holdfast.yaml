command: [node, app.cjs]
topic: [in:3]
feed: topic:in
expect: file:service.log
dependency: [SERVICE_URL]
