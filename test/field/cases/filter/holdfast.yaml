command: [software/program]
feed: topic:orders
value: '{"id":{id},"amount":25}'
topic: [orders:3, offers:3]
expect: [topic:offers]
or-expect: ['stdout:control (\d+)']
