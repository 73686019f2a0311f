command: [software/program]
topic: [orders:12]
feed: topic:orders
value: "{id}"
expect: ['stdout:handled (\S+)']
