command: [software/program]
feed: topic:orders
value: '{"id":{id},"amount":25}'
topic: [orders:3, retry-5s:3, retry-1m:3, dead:3]
expect: [webhook:PARTNER_URL]
or-expect: [topic:dead]
