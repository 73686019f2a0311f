command: [node, app.cjs]
topic: [signups:3]
feed: topic:signups
expect: ['stdout:handled (\S+)']
